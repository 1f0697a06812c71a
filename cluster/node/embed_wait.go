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

// ErrEnded is returned to who waits for an embedded node that has ended.
var ErrEnded = errors.New("the node has stopped")

// wait is a goroutine that waits for a state of the node.
type wait struct {
	ctx   context.Context
	check func() error // says what is missing
	ended chan<- error
}

// await returns when check, which the loop calls after each turn, returns nil. If ctx ends before, the error says what
// was missing.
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

// turn is a task that ends the waits whose time has come.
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

// AwaitReady returns when the node takes all commands, the members at some addresses serve as well, and all that are to
// vote do. A node that was removed from its cluster has nothing to wait for.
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

// AwaitTime returns when all that was due at t has happened at this node: keys and fields are gone, and blocked calls
// have ended. Unless a leader is expected, it also returns when there is none.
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

// logMark waits for an empty entry. A node that has applied it has all writes that were acknowledged before.
type logMark struct {
	isProposed, isApplied bool
	err                   error // of the last proposal
}

// Failed implements cluster.Proposer.
func (m *logMark) Failed(err error) { m.isProposed, m.err = false, err }

func (m *logMark) applied(uint64) { m.isApplied = true }
