package resp

import (
	"slices"
	"time"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/internal/flow"
	"github.com/laurocaetano/foxtail/resp/turn"
)

// A disconnect, a shutdown, an outage and the other events of package flow end waits only through Conn.interrupt, which
// applies that package's table to every request of a connection. The source of an event only names the event.

const (
	errReadAbandoned engine.Error = "ERR the read was canceled because the client closed its side of the connection"
	errStopping      engine.Error = "MASTERDOWN this node is shutting down, the command was not applied"
	errUnblocked     engine.Error = "UNBLOCKED client unblocked via CLIENT UNBLOCK"

	// halfClosedIdleMax is how long a half-closed connection may be inactive before the event flow.Silence ends its
	// waiting requests.
	halfClosedIdleMax = 2 * time.Second
)

// interrupts delivers events such as a disconnect or a shutdown to waiting requests, and repeats permanent events in
// every event loop iteration. The repetition is needed because new waits can begin after the event: a closing
// connection still parses the requests that have arrived, and BLPOP blocks only once its log entry finds no element.
type interrupts struct {
	*env
	clients *clients
	writes  *writes
	busy    *busy
	bell    *turn.Bell

	// endingConns lists the connections that have had a permanent event, such as EOF, and are not closed yet.
	endingConns []*Conn
}

// init registers turn, which runs before replies are sent while any connection is ending, as after EOF or in a
// shutdown.
func (x *interrupts) init(e *env, clients *clients, writes *writes, busy *busy) {
	*x = interrupts{env: e, clients: clients, writes: writes, busy: busy, bell: e.beforeFlush.AddIdle(x.turn)}
}

// interruptAll delivers an event to all connections. If the event cancels unproposed writes, interruptAll also fails
// the server's internal operations that are not proposed yet.
func (x *interrupts) interruptAll(e flow.Event) {
	if flow.Entry.On(e) == flow.Recall {
		x.writes.refuseUnproposed(x.errorOf(e))
	}
	x.clients.each(func(c *Conn) { c.interrupt(e) })
}

// refuseWritesAfterPause refuses all writes that are not proposed yet, because some belong to clients that left while
// the process was suspended. A write cannot be taken out of its batch, so the other clients must retry theirs.
func (x *interrupts) refuseWritesAfterPause() { x.writes.refuseUnproposed(errMasterDown) }

// noteEOF is called when the client has closed its side of the connection. It delivers the event flow.EOF, and starts
// the inactivity timeout halfClosedIdleMax.
func (x *interrupts) noteEOF(c *Conn) {
	c.activeAt = x.now.Mono
	c.interrupt(flow.EOF)
}

// turn delivers lasting events, such as the end of the input, again to the connections that have had them. It also
// enforces the deadlines of lingering and half-closed connections.
func (x *interrupts) turn(now time.Duration) turn.Wake {
	wake := turn.Never
	for _, c := range x.endingConns {
		for e := range flow.Events {
			if c.life.Had(e) && !c.life.Is(flow.Closed) {
				c.interrupt(e)
			}
		}

		switch idleDeadline := c.activeAt + halfClosedIdleMax; {
		case c.life.Is(flow.Closed):
			// The connection is removed from the list below.
		case c.life.Is(flow.Lingering) && now >= c.lingerUntil:
			c.kill()
		case c.life.Is(flow.Lingering):
			wake = min(wake, c.lingerUntil)
		case !c.life.Had(flow.EOF):
			// The remaining cases apply only after the client has closed its side.
		case c.mode == Forwarded: // Another node never half-closes a session, so its client has left.
			c.interrupt(flow.Silence)
		case c.flushQueued && c.out.Len() > 0: // Replies are about to be sent, which starts the time anew.
			wake = min(wake, now+halfClosedIdleMax)
		case now >= idleDeadline:
			c.interrupt(flow.Silence)
		default:
			wake = min(wake, idleDeadline)
		}
	}

	x.endingConns = slices.DeleteFunc(x.endingConns, func(c *Conn) bool { return c.life.Is(flow.Closed) })
	if len(x.endingConns) == 0 {
		return turn.Idle()
	}
	// Run again in the next event loop iteration, at the latest at the earliest deadline.
	return turn.Each(wake)
}

// errorOf returns the reply to a request that an event refuses or cancels.
func (x *interrupts) errorOf(e flow.Event) engine.Error {
	switch e {
	case flow.ShutdownLate:
		return errStopping
	case flow.Outage, flow.OutageLate:
		return errMasterDown
	case flow.Busy:
		return x.busy.busyError()
	case flow.Reload:
		return errLoading
	}
	return errReadAbandoned
}

// unblockResult is the result of CLIENT UNBLOCK. hasEnded is true if the blocked command was ended directly. A command
// that is blocked in the engine can be ended only through the log, which orders the unblocking against arriving
// elements. In that case engineID identifies the command, and the caller must propose the unblocking.
type unblockResult struct {
	hasEnded bool
	engineID uint64
}

// interrupt delivers an event, such as a disconnect or a shutdown, to the connection's unanswered requests. Each
// request keeps waiting, fails or is dropped, as the table in package flow specifies. The result matters only for
// CLIENT UNBLOCK.
func (c *Conn) interrupt(e flow.Event) (result unblockResult) {
	x := &c.srv.interrupts
	// The first lasting event, such as EOF, hands the connection to interrupts.turn, which repeats the event.
	if e.Lasts() && c.life.Note(e) {
		x.endingConns = append(x.endingConns, c)
		x.bell.Ring()
	}
	if !c.queue.Concerns(e) {
		return result
	}

	// The newest request comes first, because ending the oldest one sends replies, which shifts the queue.
	refusesUnproposed := false
	for i := len(c.queue.All()) - 1; i >= 0; i-- {
		r := &c.queue.All()[i]
		switch ending := r.Wait().On(e); {
		case ending == flow.Keep:
			// The request keeps waiting.
		case ending == flow.Recall:
			// Writes whose batch has not been proposed yet are refused together, after the loop.
			refusesUnproposed = true
		case r.Is(flow.Logged):
			// A request in a batch stays queued, because its entry may still be applied. The connection closes instead.
			if !c.queue.clientLeftDuringEviction && e != flow.Close {
				c.queue.clientLeftDuringEviction = true
				c.life.Advance(flow.Closing)
				c.queueFlush()
			}
		case r.Is(flow.Held):
			x.endHeld(c, r, e)
		case r.Is(flow.Queued):
			c.queue.fail(r, x.errorOf(e))
		case r.Is(flow.Blocked):
			result = r.Op.blocked.interrupt(ending, e)
		case r.Is(flow.Forwarded):
			result.hasEnded = r.Op.forwarded.interrupt(ending, e)
		case r.Is(flow.Running) && (i == 0 || e == flow.Close): // A later read has not started, and gets its own time.
			r.Op.job.cancel(x.errorOf(e))
		case r.Op.bufferedReply != nil:
			r.Op.bufferedReply.Reset()
		}
	}
	if refusesUnproposed {
		x.writes.refuseUnproposed(x.errorOf(e))
	}

	// A lasting event is repeated in every turn, so a flush without news would keep the loop from ever sleeping.
	queuedBefore := len(c.queue.All())
	if !c.life.Is(flow.Closed) {
		c.answerQueued()
		if len(c.queue.All()) != queuedBefore {
			c.queueFlush()
		}
	}
	return result
}

// endHeld drops or refuses, because of event e, a request that is waiting to start. A partly received request cannot
// be answered, so its connection is closed.
func (x *interrupts) endHeld(c *Conn, r *request, e flow.Event) {
	cmd := r.Op.cmd
	ending := r.Wait().On(e)
	args := c.releaseHeld()
	if ending == flow.Drop || cmd == nil {
		c.life.Advance(flow.Closing)
	} else {
		c.rejectOrClose(cmd, args, c.translateMasterDown(x.errorOf(e)))
	}
}

// unblockMode returns whether a blocked command that the event ends gets an error or a timeout reply.
func unblockMode(e flow.Event) engine.UnblockMode {
	if e == flow.UnblockError {
		return engine.UnblockError
	}
	return engine.UnblockTimeout
}

// interrupt applies the event e, such as a disconnect or a shutdown, to a call that is blocked at this node. ending is
// the action that package flow prescribes for the call.
func (call *blockedCall) interrupt(ending flow.Ending, e flow.Event) unblockResult {
	c := call.conn
	calls := &call.conn.srv.blocked
	switch {
	case ending == flow.Drop:
		call.unregisterAndCancel()
		c.queue.Withdraw()
		c.life.Advance(flow.Closing)
		c.queueFlush()
	case call.id == 0 && e == flow.UnblockError:
		// A call with ID 0, such as WAIT, is blocked outside the engine and can be finished directly.
		call.finish(errUnblocked)
	case call.id == 0:
		call.finish("")
	case ending == flow.Wake:
		// CLIENT UNBLOCK must end the call through the log, which the caller proposes.
		return unblockResult{engineID: call.id}
	case ending == flow.Recheck:
		call.recheckPermission()
	case ending == flow.GiveUp:
		calls.abandon(call.id)
	case !call.isCanceling:
		// End the call through the log, once, as its timeout would.
		call.isStoppedByShutdown = c.srv.engine().BlockedUntil(call.id) == 0
		call.isCanceling = true
		calls.cancelAsTimedOut(call.id)
	}
	return unblockResult{hasEnded: true}
}

// interrupt ends a command that was forwarded to another shard, or that waits to be forwarded, because of the event e.
// ending says how: GiveUp stops waiting for the outcome, Cancel stops a read, Drop ends a blocked call without a reply,
// and any other ending unblocks the call. The result is true if CLIENT UNBLOCK (Wake) has reached the command.
func (call *forwardedCall) interrupt(ending flow.Ending, e flow.Event) (isWoken bool) {
	c := call.conn
	switch ending {
	case flow.GiveUp:
		if call.session != nil {
			call.session.closeAndResolveCalls()
		}
		// With its deadline reached, the call fails instead of being resent.
		call.retryDeadline = c.srv.now.Mono
		if call.isDropped { // The requests behind a dropped call never run.
			c.life.Advance(flow.Closing)
		}
	case flow.Cancel:
		// Only the end of the session stops the read. That would also leave the outcome of a later write unknown.
		isWrite := func(other *forwardedCall) bool { return other.waitReason() != flow.RemoteRead }
		session := call.session
		isOldest := session != nil && session.hasOldestRequest() && len(session.calls) > 0 && session.calls[0] == call
		if isOldest && !slices.ContainsFunc(session.calls, isWrite) {
			session.closeAndResolveCalls()
			call.retryDeadline = c.srv.now.Mono
			call.cancelError = c.srv.interrupts.errorOf(e)
		}
	case flow.Drop:
		// Only the other shard knows whether the call waits there. If it does not, its reply must reach the client. The
		// error of CLIENT UNBLOCK tells the two cases apart.
		call.isDropped = true
		call.unblock(engine.UnblockError)
	default:
		call.isUnblockedByClient = call.isUnblockedByClient || ending == flow.Wake
		call.unblock(unblockMode(e))
	}
	return ending == flow.Wake
}
