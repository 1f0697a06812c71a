package input

import "time"

// A connection with many unsent replies is normally not read, so that TCP slows its client down. But many clients
// write a whole pipeline before they read any reply, and the client and the node would then deadlock. While a client
// accepts no replies, the node therefore keeps reading and buffering its input, which is called reading ahead. The
// memory is reserved through the connection's Upload. The buffered requests run once the client reads its replies.

const (
	// deafAfter is how long a client must accept no reply before the node starts to buffer the client's further input.
	// A client that reads while it writes thus stays under TCP flow control, and needs no extra memory.
	deafAfter = TurnPeriod / 2
	// AheadFactor is the number of bytes reserved for each byte of buffered input. While the buffer grows, the old
	// buffer and a new buffer of twice the size both exist.
	AheadFactor = 3
)

// pipeline is the part of an Upload that tracks how much input may be buffered for a client that sends requests
// without reading its replies.
type pipeline struct {
	sent int           // the bytes of replies that the client has accepted
	deaf time.Duration // the time since the client last accepted reply bytes, or since window last grew

	isDeaf  bool
	isFull  bool // window cannot grow any further, because of a memory limit
	window  int  // the bytes of unparsed input for which memory is reserved
	drained int  // the bytes of buffered input that were consumed under the current reservation
	last    int  // the size of the unparsed input at the last call of HoldsInput
}

// NoteSent records that the client has accepted n bytes of replies.
func (p *pipeline) NoteSent(n int) {
	p.sent += n
	p.deaf = 0
	p.isDeaf = false
	p.isFull = false
}

// ReadsAhead reports whether the node should keep reading from a connection although its client accepts no replies.
// buffered is the number of bytes of unparsed input that the connection already has.
func (p *pipeline) ReadsAhead(buffered int) bool {
	return p.isDeaf && buffered < max(p.window, SmallMax)
}

// HoldsInput records the number of bytes of unparsed input, and reports whether the upload must keep its memory
// reservation for that input. The result becomes false once the connection has consumed more than twice the reserved
// amount. A client that keeps refilling its buffer must then queue for memory again, and cannot hold the memory for
// ever.
func (u *Upload) HoldsInput(buffered int, isBackedUp bool) bool {
	if u.window == 0 {
		return isBackedUp && u.Memory == 0 // A finished request must not keep its memory for the sake of its reply.
	}
	u.drained += max(u.last-buffered, 0)
	u.last = buffered
	return buffered >= SmallMax && u.drained <= 2*u.window
}

// Widen tries to reserve memory for more input from a client that accepts no replies. It does nothing until the
// unparsed input, whose size is buffered, has filled the current reservation.
func (l *Uploads) Widen(u *Upload, buffered int, c Conditions) {
	if !u.isDeaf || u.waits || u.ReadsAhead(buffered) {
		return
	}
	window := buffered + StrideBytes
	if !u.budget.Ask(&u.claim, u.Memory+AheadFactor*window, l.room(u, c)) {
		return
	}
	// Check the limits here, because the budget never refuses its oldest holder. That is safe for a single request,
	// which has a maximum size, but a pipeline could grow without bound.
	free := c.Free - l.others - (l.own.Held() + l.forwarded.Held() - u.claim.size)
	if u.isFull = window+SmallMax > c.InputMax || u.claim.isHolder && AheadFactor*window > free; !u.isFull {
		u.window = window
		u.deaf = 0
	}
}

// watchPipeline updates how long the client has accepted no replies; elapsed is the time since the last call. It
// reports a deadlock if the client has read nothing for StallTime while the node cannot buffer any more of its input.
func (l *Uploads) watchPipeline(u *Upload, elapsed time.Duration) (isDeadlocked bool) {
	if !u.client.IsBackedUp() {
		u.NoteSent(0)
	} else {
		u.deaf += elapsed
		if u.deaf >= deafAfter+elapsed { // The first period may have had progress.
			u.isDeaf = true
		}
	}
	if !u.isDeaf {
		u.budget.endWait(&u.claim)
	} else if u.deaf/TurnPeriod != (u.deaf-elapsed)/TurnPeriod {
		u.client.Resume()
	}
	return u.isFull && u.deaf > StallTime
}
