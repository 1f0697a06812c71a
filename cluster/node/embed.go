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

// Host holds the services that a program provides to the nodes embedded in its process. Its functions must be safe to
// call from any goroutine.
type Host struct {
	// Log receives the log lines that a standalone node would write to standard error.
	Log io.Writer
	// Notes is the file system in which an in-memory node saves the other members' addresses for its next start.
	Notes wal.FS
	// Forwarded returns how far the wall clock of all nodes is ahead of the real one.
	Forwarded func() time.Duration
	// FastForward advances the wall clock of all embedded nodes by d. It implements DEBUG FAST-FORWARD.
	FastForward func(ctx context.Context, d time.Duration) error
	// Hurry returns the interval between the steps of forming a cluster, so that a test can form one quickly. If Hurry
	// is nil or returns 0, the interval is one Raft tick.
	Hurry func() time.Duration
}

// Embedded is a node that runs inside another program's process, on its own goroutine. It handles no signals, changes
// no process-wide settings, and leaks no goroutines or file descriptors when it stops. Its methods are safe for
// concurrent use.
type Embedded struct {
	db    *Node
	host  Host
	files *openFiles
	done  chan struct{}
	err   error // set before done is closed

	// Only the event loop uses the following fields.
	waits     []wait
	waitsBell *turn.Bell
}

// errKilled is the fatal error with which Embedded.Kill stops the event loop immediately.
var errKilled = errors.New("the node was killed")

// Embed starts a node inside the calling process, and returns once the node listens on its ports. The node takes
// ownership of cfg.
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
	nodeCfg.Hurry = host.Hurry
	nodeCfg.Forwarded = func() int64 { return db.forwardedMs }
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

// withoutPanic calls f, and converts a panic into an error that includes the stack trace.
func withoutPanic(f func() error) (err error) {
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("panic: %v\n%s", r, debug.Stack())
		}
	}()
	return f()
}

// Stop begins a graceful shutdown, as SIGTERM does, and returns without waiting for it.
func (e *Embedded) Stop() {
	e.db.reactor.Post(func() { e.db.stop("the embedding program requested it", false) })
}

// Kill stops the node as if its process had crashed, without notifying clients or other nodes. It does not wait for
// the node to stop.
func (e *Embedded) Kill() {
	e.db.reactor.Post(func() {
		if e.db.fatal == nil {
			e.db.fatal = errKilled
		}
	})
}

// Done returns a channel that is closed when the node has stopped and released all its resources.
func (e *Embedded) Done() <-chan struct{} { return e.done }

// Wait blocks until the node has stopped, and returns the error that stopped it. The error is nil after Stop, Kill or
// SHUTDOWN.
func (e *Embedded) Wait() error {
	<-e.done
	return e.err
}

// FastForward implements resp.FastForwarder by asking the embedding program to advance the clock by d. A node that is
// not embedded always fails with resp.ErrRealClock, whatever its configuration.
func (o operator) FastForward(d time.Duration, done func(error)) {
	db, ok := o.shutdown.(*Node)
	if !ok || db.embedded == nil {
		done(resp.ErrRealClock)
		return
	}
	var err error
	db.background(func() { err = db.embedded.host.FastForward(db.life, d) }, func() { done(err) })
}
