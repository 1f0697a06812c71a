package input

import "time"

// A connection with many unsent replies is normally not read, so that TCP slows its client down. But many clients write
// a whole pipeline before they read any reply, and both sides would then wait for ever. While a client accepts no
// replies, its input is therefore read ahead, under the claim of its Upload. That input runs when the client reads.

const (
	// deafAfter is how long a client must accept no reply before its input is read ahead. A client that reads while it
	// writes thus keeps the flow control of TCP, and needs no memory.
	deafAfter = TurnPeriod / 2
	// aheadFactor is the peak memory for each byte that is read ahead: a full buffer and its doubled successor.
	aheadFactor = 3
)

// pipeline is the part of an Upload that reads ahead.
type pipeline struct {
	sent int           // the bytes of replies that the client has accepted
	deaf time.Duration // the time since the client has accepted a reply, or since the window has grown

	isDeaf  bool
	isFull  bool // The window cannot grow any further.
	window  int  // The claim covers this much unparsed input.
	drained int  // the bytes by which the unparsed input has shrunk under this claim
	last    int  // the size of the unparsed input at the last call of HoldsInput
}

// NoteSent records that the client has accepted n bytes of replies.
func (p *pipeline) NoteSent(n int) { p.sent, p.deaf, p.isDeaf, p.isFull = p.sent+n, 0, false, false }

// ReadsAhead reports whether a connection with this much unparsed input is read in spite of its unsent replies.
func (p *pipeline) ReadsAhead(buffered int) bool {
	return p.isDeaf && buffered < max(p.window, SmallMax)
}

// HoldsInput notes the size of the unparsed input, and reports whether the claim must be kept for that input. A client
// that refills its window again and again must queue anew, or the client could keep the memory for ever.
func (u *Upload) HoldsInput(buffered int, isBackedUp bool) bool {
	if u.window == 0 {
		return isBackedUp && u.Memory == 0 // A finished request must not keep its memory for the sake of its reply.
	}
	u.drained, u.last = u.drained+max(u.last-buffered, 0), buffered
	return buffered >= SmallMax && u.drained <= 2*u.window
}

// Widen extends the claim of a client that accepts no replies, if its unparsed input has filled the window.
func (l *Uploads) Widen(u *Upload, buffered int, c Conditions) {
	if !u.isDeaf || u.waits || u.ReadsAhead(buffered) {
		return
	}
	window := buffered + StrideBytes
	if !u.budget.Ask(&u.claim, u.Memory+aheadFactor*window, l.room(u, c)) {
		return
	}
	// The budget refuses nothing to its oldest holder, and unlike a request, a pipeline has no maximum size.
	free := c.Free - l.others - (l.own.Held() + l.forwarded.Held() - u.claim.size)
	if u.isFull = window+SmallMax > c.InputMax || u.claim.isHolder && aheadFactor*window > free; !u.isFull {
		u.window, u.deaf = window, 0
	}
}

// watchPipeline notes that some time has passed, and reports whether the client and the node wait for each other with
// no memory left to resolve the deadlock.
func (l *Uploads) watchPipeline(u *Upload, elapsed time.Duration) (isDeadlocked bool) {
	if !u.client.IsBackedUp() {
		u.NoteSent(0)
	} else if u.deaf += elapsed; u.deaf >= deafAfter+elapsed { // The first period may have had progress.
		u.isDeaf = true
	}
	if !u.isDeaf {
		u.budget.endWait(&u.claim)
	} else if u.deaf/TurnPeriod != (u.deaf-elapsed)/TurnPeriod {
		u.client.Resume()
	}
	return u.isFull && u.deaf > StallTime
}
