package resp

import (
	"bytes"
	"cmp"

	"github.com/laurocaetano/foxtail/resp/internal/flow"
)

// forwardStep is the state of a forwarded request after one step of forwarder.advance.
type forwardStep int

const (
	stepContinues forwardStep = iota // another step may be possible at once
	stepWaits                        // the request waits for a reply, for a retry, or for its client to read
	stepAnswered                     // the request has its reply or its error
)

// answeredIf returns stepAnswered if isAnswered is true, and otherwise the given step.
func answeredIf(isAnswered bool, otherwise forwardStep) forwardStep {
	if isAnswered {
		return stepAnswered
	}
	return otherwise
}

// advance continues the forwarded request at the front of the connection's queue: it resends the request if
// necessary, and passes the shard's reply to the client. It returns false if the request must keep waiting.
func (fw *forwarder) advance() (isAnswered bool) {
	r := fw.conn.queue.Front()
	call := r.Op.forwarded
	step := stepContinues
	if call.session == nil {
		step = fw.resendIfDue(call)
	}
	// A step can move the call to the session of another shard, or leave the call without a session, to be resent later.
	for step == stepContinues && call.session != nil {
		step = fw.readNextMessage(r, call)
	}
	return step == stepAnswered
}

// resendIfDue sends a call without a session again, or fails the call if its time is up. Until then, the call is
// counted in fw.awaitingResend.
func (fw *forwarder) resendIfDue(call *forwardedCall) forwardStep {
	c, s := fw.conn, fw.conn.srv
	call.chooseShards(&s.topology)
	mustWait := s.now.Mono < call.retryAt || call.awaitsPlacement() || !fw.mayResendInOrder(call)
	switch {
	case s.now.Mono >= call.retryDeadline:
		c.queue.failForwarded(call, cmp.Or(call.cancelError, call.unreachableError(&s.topology)))
		fw.awaitingResend--
		return stepAnswered
	case call.isTooLateToResend():
		c.queue.failForwarded(call, errMasterDown)
		fw.awaitingResend--
		return stepAnswered
	case mustWait:
		fw.scheduleRetry()
		return stepWaits
	}

	isSent := fw.sessionForResend(call.targetShard(&s.topology)).send(call)
	fw.awaitingResend--
	if !isSent {
		fw.scheduleResend(call) // The call is counted anew.
		return stepWaits
	}
	return stepContinues
}

// readNextMessage handles the next message of the call's session, unless the client must read first.
func (fw *forwarder) readNextMessage(r *request, call *forwardedCall) forwardStep {
	if call.session.streamedReply != nil {
		return answeredIf(call.session.continueStreamedReply(), stepWaits)
	}
	if fw.conn.out.Len() > unsentParseMax { // The client reads too slowly. A later flush resumes this call.
		if call.session.sock != nil {
			call.session.sock.WantRead(false)
		}
		return stepWaits
	}

	message, ok := call.session.readReplyTo(call)
	switch {
	case !ok && call.session != nil && call.session.streamedReply != nil:
		return stepContinues // A large reply has begun to stream.
	case !ok:
		// No reply is available, but the loss of the session may have answered the request with an error.
		return answeredIf(!r.Is(flow.Forwarded), stepWaits)
	case message == nil:
		return stepContinues // A push message or the reply to an internal command was consumed.
	case call.scriptFailed:
		// The error of a script is final, although its text may imitate the errors that the other cases act on.
		call.finish(fw.conn, r.Op.suppressesReply, message)
		return stepAnswered
	case fw.endInterruptedWait(r, call, message):
		return stepAnswered
	case isUnownedDataError(message):
		return fw.followMovedData(r, call)
	}
	return fw.takeResult(r, call, message)
}

// endInterruptedWait ends a blocked call if the message says that the other node has interrupted the wait, and reports
// whether that is so.
func (fw *forwarder) endInterruptedWait(r *request, call *forwardedCall, message []byte) (isEnded bool) {
	c := fw.conn
	switch {
	case call.isDropped && bytes.HasPrefix(message, []byte("-"+errUnblocked)):
		// The call was unblocked only to drop it, so the connection closes without a reply.
		c.queue.Withdraw()
		c.life.Advance(flow.Closing)
	case r.Op.awaitsElement && c.srv.isAbandoned(errorIn(message)):
		// The other node has lost contact with its leader.
		c.queue.failForwarded(call, errorIn(message))
	case r.Op.awaitsElement && codeOf(errorIn(message)) == "MASTERDOWN":
		// Job workers exit on -MASTERDOWN, but reconnect after a closed connection. The error therefore takes the path
		// of a local call's error, which can close the connection instead of replying.
		c.queue.failForwarded(call, errorIn(call.replyForClient(message)))
	case call.isShutdownNull(message):
		c.effects.noteRefused()
		c.queue.fail(r, errBlockedAtShutdown)
	default:
		return false
	}
	return true
}

// followMovedData schedules a call for another shard after its shard has refused the call for lack of the data. It
// fails a call that cannot follow.
func (fw *forwarder) followMovedData(r *request, call *forwardedCall) forwardStep {
	if call.dependsOnWatch {
		fw.conn.loseWatch(r, call.isOnce())
		return stepAnswered
	}
	if call.cmd.kind == kindRead && !call.cmd.usesSelectedDB {
		// A read of DEBUG is not routed by its database, so each attempt would go to the same shard.
		fw.conn.queue.failForwarded(call, errDebugElsewhere)
		return stepAnswered
	}

	if call.hasBlockedSinceResend() { // The retry deadline belongs to an earlier move or outage.
		call.renewRetries()
	}
	call.refusedBy = call.session.shard
	fw.scheduleResend(call)
	return stepWaits
}

// takeResult handles a shard's result. The call continues at another shard if it needs several, and otherwise ends.
func (fw *forwarder) takeResult(r *request, call *forwardedCall, message []byte) forwardStep {
	c := fw.conn
	isError := message[0] == '-'
	switch {
	case call.takeHop(message):
		// The reply names the next step of a command that is relayed from shard to shard.
		fw.sendHop(call)
		return stepContinues
	case call.flush != nil && !isError:
		return answeredIf(fw.continueFlush(r, message), stepContinues)
	case len(call.remainingShards) > 0 && call.readsAllSlots() && !c.queue.isolateOldest():
		// A later request has started, so the read could see a later write of its connection at the next shard.
		c.queue.failForwarded(call, errOvertaken)
		return stepAnswered
	case len(call.remainingShards) > 0 && !isError:
		return fw.continueAtNextShard(call, message)
	}
	call.finish(c, r.Op.suppressesReply, message)
	return stepAnswered
}

// continueAtNextShard merges one shard's result of a command for several shards, and sends the command to the next.
func (fw *forwarder) continueAtNextShard(call *forwardedCall, message []byte) forwardStep {
	call.addReply(message)
	if call.slotCoverage.noteMerged() {
		call.renewRetries()
	}
	call.fixedShard, call.remainingShards = call.remainingShards[0], call.remainingShards[1:]
	return answeredIf(fw.sendToNextShard(call, fw.sessionTo(call.fixedShard)), stepContinues)
}
