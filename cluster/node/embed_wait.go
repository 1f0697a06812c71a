package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/turn"
)

// ErrEnded is returned by the Await methods of Embedded if the node has stopped.
var ErrEnded = errors.New("the node has stopped")

// wait represents a caller that is blocked until an embedded node meets a condition.
type wait struct {
	ctx   context.Context
	check func() error // returns nil if the condition holds, or else the reason why it does not
	ended chan<- error
}

// await blocks until check returns nil. The event loop calls check after each iteration. If ctx ends first, the
// returned error includes the last error from check.
func (e *Embedded) await(ctx context.Context, check func() error) error {
	ended := make(chan error, 1)
	look := func() { e.waitsBell.Ring() }
	defer context.AfterFunc(ctx, func() { e.db.reactor.Post(look) })()
	e.db.reactor.Post(func() {
		e.waits = append(e.waits, wait{ctx, check, ended})
		look()
	})
	select {
	case err := <-ended:
		return err
	case <-e.db.life.Done():
		return ErrEnded
	}
}

// turn checks the condition of each caller that is blocked in await, and wakes the callers whose condition holds or
// whose context has ended.
func (e *Embedded) turn(time.Duration) turn.Wake {
	if e.db.node == nil || e.db.fatal != nil { // the loop is about to end
		return turn.Idle()
	}
	e.waits = slices.DeleteFunc(e.waits, func(w wait) bool {
		switch missing := w.check(); {
		case missing == nil:
			w.ended <- nil
		case w.ctx.Err() != nil:
			w.ended <- fmt.Errorf("%w (%w)", missing, w.ctx.Err())
		default:
			return false
		}
		return true
	})
	if len(e.waits) == 0 {
		return turn.Idle()
	}
	return turn.Each(turn.Never)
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
		if err := e.db.ready(); err != nil {
			return err
		}
		if !st.Ready || e.db.IsBehind() || e.db.State().Level() < engine.Level {
			return errors.New("the node has not applied its log yet")
		}
		for _, m := range st.Members {
			if m.Number != st.Number && !m.Serves && slices.Contains(addrs, m.Addr.Client()) {
				return fmt.Errorf("the node at %s is not ready yet", m.Addr.Client())
			}
		}
		changes := func(m cluster.ReplicaStatus) bool { return m.Leaves || m.Joins && m.Active }
		for _, g := range st.Groups {
			if slices.ContainsFunc(g.Members, changes) {
				return errors.New("the voters are changing")
			}
		}
		return nil
	})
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

// AwaitTime blocks until this node has processed all deadlines up to t: keys and hash fields have expired, and blocked
// commands have timed out. If expectsLeader is false, it also returns when the shard has no leader.
func (e *Embedded) AwaitTime(ctx context.Context, t time.Time, expectsLeader bool) error {
	var mark logMark
	return e.await(ctx, func() error {
		n := e.db.node
		if !n.HasLeader(n.DataGroup()) {
			if expectsLeader && !n.Status().Removed {
				return errors.New("no leader is known")
			}
			return nil
		}
		switch {
		case errors.Is(mark.err, cluster.ErrNoSpace):
			return nil // nothing expires until there is room
		case !mark.isProposed:
			mark = logMark{isProposed: true}
			n.Propose(n.DataGroup(), &cluster.Proposal{Proposer: &mark})
			e.waitsBell.Ring() // the next turn sends it
		}
		if !mark.isApplied || e.db.IsBehind() {
			return errors.New("the log has not reached that time")
		}
		if dueMs, ok := e.db.State().Deadline(); ok && dueMs <= t.UnixMilli() {
			return errors.New("some keys or timeouts that are due have not expired yet")
		}
		return nil
	})
}

// logMark tracks an empty entry that is proposed as a barrier. Once the node has applied that entry, it has also
// applied all writes that were acknowledged before the proposal.
type logMark struct {
	isProposed, isApplied bool
	err                   error // the reason why the last proposal failed
}

// Failed implements cluster.Proposer by recording the error and that the proposal is no longer in flight.
func (m *logMark) Failed(err error) {
	m.isProposed = false
	m.err = err
}

// Applied implements appliedListener.
func (m *logMark) Applied(uint64) { m.isApplied = true }
