package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"runtime/debug"
	"slices"
	"sync"
	"time"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/cluster/nodestatus"
	"github.com/laurocaetano/foxtail/cluster/wal"
	"github.com/laurocaetano/foxtail/engine"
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
	waiters     []conditionWaiter
	waitersBell *turn.Bell
}

// errKilled is the fatal error with which Embedded.Kill stops the event loop immediately.
var errKilled = errors.New("the node was killed")

// Embed starts a node inside the calling process, and returns once the node listens on its ports. The node takes
// ownership of cfg.
func Embed(cfg *config.Config, host Host) (*Embedded, error) {
	if cfg.Bool(config.Daemonize) {
		return nil, errors.New("an embedded node always runs in the foreground: remove daemonize")
	}

	e := &Embedded{host: host, done: make(chan struct{})}
	db := &Node{version: Version, embedded: e, fastForwardMs: host.Forwarded().Milliseconds()}
	e.db = db
	if err := db.prepare(cfg, host.Log); err != nil {
		db.release()
		db.goroutines.Wait()
		db.closeLogFile()
		return nil, err
	}
	e.files = &openFiles{FS: db.disk.FS, open: map[*openFile]struct{}{}}
	db.disk.FS = e.files
	e.waitersBell = db.afterTurn.Add(e.turn)
	nodeCfg := db.nodeConfig()
	nodeCfg.Hurry = host.Hurry
	nodeCfg.Forwarded = func() int64 { return db.fastForwardMs }
	if nodeCfg.InMemory {
		nodeCfg.FS = host.Notes
	}
	go e.run(nodeCfg)
	return e, nil
}

// run opens the node, runs its event loop, and closes the node. It leaves the result in e.err, and then closes e.done.
func (e *Embedded) run(cfg cluster.Config) {
	defer close(e.done)
	db := e.db
	// The log is opened first, so that the loop never ends while another goroutine takes the directory.
	err := withoutPanic(func() error {
		db.open(cfg)
		return db.takeover.supervise(db.goroutines.Go, func() error { return withoutPanic(db.loop) })
	})
	db.release()
	err = errors.Join(err, withoutPanic(func() error {
		db.Core.Close()
		db.goroutines.Wait()
		if db.fatal == errKilled {
			db.fatal = nil
		}
		return db.closeNode()
	}))
	e.err = errors.Join(err, e.files.close())
	db.closeLogFile()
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
	// With false, the node keeps serving for a limited time while the quorum depends on it.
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
	db.background(func() { err = db.embedded.host.FastForward(db.lifetimeCtx, d) }, func() { done(err) })
}

// ErrEnded is returned by the Await methods of Embedded if the node has stopped.
var ErrEnded = errors.New("the node has stopped")

// conditionWaiter represents a caller that is blocked until an embedded node meets a condition.
type conditionWaiter struct {
	ctx   context.Context
	check func() error // returns nil if the condition holds, or else the reason why it does not
	ended chan<- error
}

// await blocks until check returns nil. The event loop calls check after each iteration. If ctx ends first, the
// returned error includes the last error from check.
func (e *Embedded) await(ctx context.Context, check func() error) error {
	ended := make(chan error, 1)
	recheck := func() { e.waitersBell.Ring() } // wakes the task Embedded.turn, which calls check
	defer context.AfterFunc(ctx, func() { e.db.reactor.Post(recheck) })()
	e.db.reactor.Post(func() {
		e.waiters = append(e.waiters, conditionWaiter{ctx, check, ended})
		recheck()
	})
	select {
	case err := <-ended:
		return err
	case <-e.db.lifetimeCtx.Done():
		return ErrEnded
	}
}

// turn checks the condition of each caller that is blocked in await, and wakes the callers whose condition holds or
// whose context has ended.
func (e *Embedded) turn(time.Duration) turn.Wake {
	if e.db.node == nil || e.db.fatal != nil { // the loop is about to end
		return turn.Idle()
	}
	e.waiters = slices.DeleteFunc(e.waiters, func(w conditionWaiter) bool {
		switch obstacle := w.check(); {
		case obstacle == nil:
			w.ended <- nil
		case w.ctx.Err() != nil:
			w.ended <- fmt.Errorf("%w (%w)", obstacle, w.ctx.Err())
		default:
			return false
		}
		return true
	})
	if len(e.waiters) == 0 {
		return turn.Idle()
	}
	return turn.Each(turn.Never) // Check again in each event loop iteration, without a timer.
}

// AwaitOpen returns when the node has read its log.
func (e *Embedded) AwaitOpen(ctx context.Context) error {
	return e.await(ctx, func() error { return nil })
}

// AwaitReady blocks until this node accepts all commands, the members at addrs serve clients too, and no change of
// voters is pending. It returns at once if the node was removed from its cluster.
func (e *Embedded) AwaitReady(ctx context.Context, addrs []string) error {
	return e.await(ctx, func() error {
		st := e.db.node.Status()
		if st.Removed {
			return nil
		}
		if err := e.db.checkReady(); err != nil {
			return err
		}
		if !st.Ready || e.db.IsBehind() || e.db.State().Level() < cmp.Or(st.HeldLevel, engine.Level) {
			return errors.New("the node has not applied its log yet")
		}
		for _, m := range st.Members {
			if m.Number != st.Number && !m.Serves && slices.Contains(addrs, m.Addr.Client()) {
				return fmt.Errorf("the node at %s is not ready yet", m.Addr.Client())
			}
		}
		if slices.ContainsFunc(st.Groups, isChangingVoters) {
			return errors.New("the voters are changing")
		}
		return nil
	})
}

// isChangingVoters reports whether a change of a group's voters is under way or due. A promotion is not due while a
// desired voter is absent, because the promotion can then wait indefinitely for an odd number of voters.
func isChangingVoters(g nodestatus.Group) bool {
	leaves := func(m nodestatus.Member) bool { return m.Leaves }
	joins := func(m nodestatus.Member) bool { return m.Joins }
	isAwaited := func(m nodestatus.Member) bool { return m.Joins && !m.Active }
	isPromotionDue := slices.ContainsFunc(g.Members, joins) && !slices.ContainsFunc(g.Members, isAwaited)
	return isPromotionDue || slices.ContainsFunc(g.Members, leaves)
}

// AwaitLead returns when the node leads its shard.
func (e *Embedded) AwaitLead(ctx context.Context) error {
	return e.await(ctx, func() error {
		if _, leads := e.db.node.Leads(e.db.node.DataGroup()); !leads {
			return errors.New("there is no leader")
		}
		return nil
	})
}

// receiptWaitMax limits how long AwaitTime waits for the receipts of pops, because busy workers always have some. The
// time exceeds the delay of a TCP acknowledgement.
const receiptWaitMax = 250 * time.Millisecond

// AwaitTime blocks until this node has processed all deadlines up to t: keys and hash fields have expired, and blocked
// commands have timed out. If expectsLeader is false, it also returns when the shard has no leader.
func (e *Embedded) AwaitTime(ctx context.Context, t time.Time, expectsLeader bool) error {
	// The barrier is an empty entry: once it is applied, so are all writes acknowledged earlier.
	var barrier barrierEntry
	began := time.Now()
	return e.await(ctx, func() error {
		n := e.db.node
		if !n.HasLeader(n.DataGroup()) {
			if expectsLeader && !n.Status().Removed {
				return errors.New("no leader is known")
			}
			return nil
		}

		switch {
		case errors.Is(barrier.err, cluster.ErrNoSpace):
			return nil // nothing expires until there is room
		case !barrier.isProposed:
			barrier = barrierEntry{isProposed: true}
			n.Propose(n.DataGroup(), &cluster.Proposal{Proposer: &barrier})
			e.waitersBell.Ring() // Force another iteration of the event loop, which sends the proposal.
		}

		if !barrier.isApplied || e.db.IsBehind() {
			return errors.New("the log has not reached that time")
		}
		if dueMs, ok := e.db.State().Deadline(); ok && dueMs <= t.UnixMilli() {
			return errors.New("some keys or timeouts that are due have not expired yet")
		}
		// Further steps of the clock could otherwise return an element that a client has just received.
		if e.db.server.OwesReceipts() && time.Since(began) < receiptWaitMax {
			return errors.New("the delivery of a popped element is not confirmed yet")
		}
		return nil
	})
}

// barrierEntry tracks an empty entry that is proposed as a barrier. Once the node has applied that entry, it has also
// applied all writes that were acknowledged before the proposal.
type barrierEntry struct {
	isProposed, isApplied bool
	err                   error // the reason why the last proposal failed
}

// Failed implements cluster.Proposer by recording the error and that the proposal is no longer in flight.
func (m *barrierEntry) Failed(err error) {
	m.isProposed = false
	m.err = err
}

// Applied implements appliedListener.
func (m *barrierEntry) Applied(uint64) { m.isApplied = true }

// openFiles is a wal.FS that tracks its open files, so that they can be closed when an embedded node stops. A node
// that stops during a snapshot transfer relies on process exit to close the files, but an embedded node's process
// keeps running. It is safe for concurrent use.
type openFiles struct {
	wal.FS
	mu   sync.Mutex
	open map[*openFile]struct{}
}

type openFile struct {
	wal.File
	owner *openFiles
}

// Open implements wal.FS by opening the file and adding it to the set of open files.
func (d *openFiles) Open(name string) (wal.File, error) { return d.track(d.FS.Open(name)) }

// OpenRead implements wal.FS by opening the file read-only and adding it to the set of open files.
func (d *openFiles) OpenRead(name string) (wal.File, error) { return d.track(d.FS.OpenRead(name)) }

// Create implements wal.FS by creating the file and adding it to the set of open files.
func (d *openFiles) Create(name string) (wal.File, error) { return d.track(d.FS.Create(name)) }

// track takes the results of opening a file, and adds the file to the set of open files.
func (d *openFiles) track(file wal.File, err error) (wal.File, error) {
	if err != nil {
		return nil, err
	}
	f := &openFile{file, d}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.open[f] = struct{}{}
	return f, nil
}

// Close implements wal.File by removing the file from the set of open files and closing it.
func (f *openFile) Close() error {
	f.owner.mu.Lock()
	delete(f.owner.open, f)
	f.owner.mu.Unlock()
	return f.File.Close()
}

// Allocate implements wal.Allocator by preallocating the byte range in the wrapped file.
func (f *openFile) Allocate(from, to int64) error { return wal.Allocate(f.File, from, to) }

// close closes the files that are still open.
func (d *openFiles) close() (err error) {
	d.mu.Lock()
	left := slices.Collect(maps.Keys(d.open))
	d.mu.Unlock()
	for _, f := range left {
		err = errors.Join(err, f.Close())
	}
	return err
}
