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

// env is what all parts of a server have: the node that they run in, its settings, and the time.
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

	now     Instant // of this turn
	started Instant
	clock   func() time.Duration // Options.Clock

	background func(work, done func()) // Options.Background
	waitFor    func(*sync.Cond)

	proposing turn.List // has its turns just before a batch is proposed, unless that has to wait
	flushing  turn.List // has them after entries were applied, before replies are written
}

func newEnv(opt *Options) env {
	e := env{
		cfg: opt.Config, engine: opt.Engine, replica: opt.Replica, peers: newPeers(opt), log: opt.Log, rand: opt.Rand,
		now: opt.Now, started: opt.Now, clock: opt.Clock, background: opt.Background, waitFor: opt.Wait,
	}
	if e.waitFor == nil {
		e.waitFor = (*sync.Cond).Wait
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

// turnTime returns the time of the current turn, in the form that the packages below internal use.
func (e *env) turnTime() (mono time.Duration, unixMs int64) { return e.now.Mono, e.now.UnixMs }

// inBackground runs work in the background, if there is one, and done after it.
func (e *env) inBackground(work, done func()) {
	if e.background == nil {
		work()
		done()
		return
	}
	e.background(work, done)
}

// sharesSettings reports whether the log may have settings: all nodes know them.
func (e *env) sharesSettings() bool { return e.replica.Status().Level >= 2 }
