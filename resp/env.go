package resp

import (
	"log/slog"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/config"
	"github.com/laurocaetano/foxtail/resp/internal/flow"
	"github.com/laurocaetano/foxtail/resp/stats"
	"github.com/laurocaetano/foxtail/resp/turn"
)

// env holds the dependencies that all components of a Server share, such as the configuration, the engine, the Raft
// replica and the current time.
type env struct {
	cfg     *config.Config
	lim     limits // the settings that the hot path needs, from cfg
	engine  func() *engine.Engine
	replica Replica
	peers   peers
	gate    flow.Gate[*Conn] // the conditions of the node that hold or refuse requests
	log     *slog.Logger
	stats   stats.Counters
	rand    *rand.Rand

	now     Instant // the time of the current event loop iteration
	started Instant
	clock   func() time.Duration // the clock for timing commands (Options.Clock); may be nil

	background func(work, done func()) // runs work off the event loop (Options.Background); may be nil
	waitOnCond func(*sync.Cond)

	beforePropose turn.List // the tasks that run just before a batch is proposed, unless the proposal must wait
	beforeFlush   turn.List // the tasks that run after entries are applied and before replies are sent
}

func newEnv(opt *Options) env {
	e := env{
		cfg: opt.Config, engine: opt.Engine, replica: opt.Replica, peers: newPeers(opt), log: opt.Log, rand: opt.Rand,
		now: opt.Now, started: opt.Now, clock: opt.Clock, background: opt.Background, waitOnCond: opt.Wait,
	}
	if e.waitOnCond == nil {
		e.waitOnCond = (*sync.Cond).Wait
	}
	if e.log == nil {
		e.log = slog.New(slog.DiscardHandler)
	}
	if e.rand == nil {
		e.rand = rand.New(rand.NewPCG(1, 2))
	}
	if e.cfg == nil {
		e.cfg = config.New()
	}
	return e
}

// turnTime returns the monotonic time and the Unix time of the current event loop iteration, in the form that the
// internal packages use.
func (e *env) turnTime() (mono time.Duration, unixMs int64) { return e.now.Mono, e.now.UnixMs }

// inBackground runs work off the event loop and then calls done on the loop. If no background executor is configured,
// it calls both directly.
func (e *env) inBackground(work, done func()) {
	if e.background == nil {
		work()
		done()
		return
	}
	e.background(work, done)
}
