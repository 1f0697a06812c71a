package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"runtime/debug"
	"time"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/cluster/wal"
	"github.com/laurocaetano/foxtail/resp"
	"github.com/laurocaetano/foxtail/resp/config"
	"github.com/laurocaetano/foxtail/resp/turn"
)

// Host is what a program gives to the nodes that it embeds. Any goroutine may call its functions.
type Host struct {
	// Log gets the lines that a process writes to standard error.
	Log io.Writer
	// Notes is where a node in memory keeps the addresses of the other members for its next start.
	Notes wal.FS
	// Forwarded returns how far the wall clock of all nodes is ahead of the real one.
	Forwarded func() time.Duration
	// FastForward does what DEBUG FAST-FORWARD asks for.
	FastForward func(ctx context.Context, d time.Duration) error
	// Hurry is as in cluster.Config.
	Hurry func() time.Duration
}

// Embedded is a node in the process of another program, on a goroutine of its own. It takes no signals, changes nothing
// that the process shares, and leaves neither goroutines nor descriptors. Any goroutine may call its methods.
type Embedded struct {
	db    *Node
	host  Host
	files *openFiles
	done  chan struct{}
	err   error // set before done is closed

	// The loop's.
	waits     []wait
	waitsBell *turn.Bell
}

// errKilled ends the loop at once.
var errKilled = errors.New("the node was killed")

// Embed starts a node, and returns when it listens. cfg belongs to it from then on.
func Embed(cfg *config.Config, host Host) (*Embedded, error) {
	e := &Embedded{host: host, done: make(chan struct{})}
	db := &Node{version: Version, embedded: e, forwardedMs: host.Forwarded().Milliseconds()}
	e.db = db
	if err := db.prepare(cfg, host.Log); err != nil {
		db.release()
		db.others.Wait()
		db.closeLog()
		return nil, err
	}
	e.files = &openFiles{FS: db.disk.FS, open: map[*openFile]struct{}{}}
	db.disk.FS = e.files
	e.waitsBell = db.afterTurn.Add(e.turn)
	nodeCfg := db.nodeConfig()
	nodeCfg.Hurry, nodeCfg.Forwarded = host.Hurry, func() int64 { return db.forwardedMs }
	if nodeCfg.InMemory {
		nodeCfg.FS = host.Notes
	}
	go e.run(nodeCfg)
	return e, nil
}

func (e *Embedded) run(cfg cluster.Config) {
	defer close(e.done)
	db := e.db
	// The log is opened first, so that the loop never ends while another goroutine takes the directory.
	err := withoutPanic(func() error {
		db.open(cfg)
		return db.takeover.supervise(db.others.Go, func() error { return withoutPanic(db.loop) })
	})
	db.release()
	err = errors.Join(err, withoutPanic(func() error {
		db.Core.Close()
		db.others.Wait()
		if db.fatal == errKilled {
			db.fatal = nil
		}
		return db.closeNode()
	}))
	e.err = errors.Join(err, e.files.close())
	db.closeLog()
}

// withoutPanic returns a panic of f as an error.
func withoutPanic(f func() error) (err error) {
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("panic: %v\n%s", r, debug.Stack())
		}
	}()
	return f()
}

// Stop begins an orderly end, as SIGTERM does.
func (e *Embedded) Stop() {
	e.db.reactor.Post(func() { e.db.stop("the embedding program requested it", false) })
}

// Kill begins an end without a word to clients or other nodes, as if the process had died.
func (e *Embedded) Kill() {
	e.db.reactor.Post(func() {
		if e.db.fatal == nil {
			e.db.fatal = errKilled
		}
	})
}

// Done returns a channel that is closed when the node has ended, and nothing is left of it.
func (e *Embedded) Done() <-chan struct{} { return e.done }

// Wait waits for that. It returns why the node had to stop; nil after Stop, Kill and SHUTDOWN.
func (e *Embedded) Wait() error {
	<-e.done
	return e.err
}

// FastForward implements resp.FastForwarder. Only a host can turn a clock, and no directive makes one.
func (o operator) FastForward(d time.Duration, done func(error)) {
	db, ok := o.shutdown.(*Node)
	if !ok || db.embedded == nil {
		done(resp.ErrRealClock)
		return
	}
	var err error
	db.background(func() { err = db.embedded.host.FastForward(db.life, d) }, func() { done(err) })
}
