package client

import (
	"context"
	"time"
)

// outcome holds the results of Client.attempt.
type outcome struct {
	reply Value
	sent  bool
	err   error
}

// attemptWithUndo is attempt for a call whose effect must not outlive its caller. If ctx ends first, it returns at once
// and frees the caller's slot, but leaves the connection open, and the reply goes to cl.undo. Closing the connection
// would not stop a command that is being committed, and would lose the only copy of the reply.
func (c *Client) attemptWithUndo(ctx context.Context, cl *call, request []byte, quiet time.Duration) (
	Value, bool, error) {
	conn, err := c.take(ctx, cl, quiet)
	if err != nil {
		return Value{}, false, err
	}
	defer c.pool.freeSlot(cl)
	if err := ctx.Err(); err != nil {
		c.pool.put(conn)
		return Value{}, false, err
	}

	// The goroutine can outlive the caller, so it gets a copy of the call, with a slot of its own to give back.
	own := *cl
	own.slots = make(chan struct{}, 1)
	own.slots <- struct{}{}
	due := time.Now().Add(cl.wait.left)
	reading, stopReading := context.WithCancel(context.Background())
	done := make(chan outcome, 1)
	go func() {
		defer stopReading()
		var reply [1]Value
		_, sent, err := c.use(reading, conn, &own, request, quiet, reply[:])
		done <- outcome{reply[0], sent, err}
	}()

	select {
	case o := <-done:
		cl.end = own.end
		return o.reply, o.sent, o.err
	case <-ctx.Done():
		c.pool.blame(ctx, conn.node, due)
	}

	if c.pool.undoLater(done, cl.undo) {
		return Value{}, true, ctx.Err()
	}

	// Too many attempts are abandoned, so this one ends like that of any other call. A reply may still come first.
	stopReading()
	o := <-done
	if o.err != nil {
		o.err = ctx.Err()
	}
	return o.reply, o.sent, o.err
}

// undoLater passes the reply of an abandoned attempt to undo, in the background. It returns false, and does nothing, if
// the pool has reached its limit of such attempts. The attempt ends by its own timeouts, or when the pool is closed.
func (p *pool) undoLater(done <-chan outcome, undo func(late Value)) bool {
	select {
	case p.abandoned <- struct{}{}:
	default:
		return false
	}

	go func() {
		defer func() { <-p.abandoned }()
		if o := <-done; o.err == nil {
			undo(o.reply)
		}
		p.closeSurplus(0) // The attempt's connection was beyond the limits of the callers.
	}()
	return true
}
