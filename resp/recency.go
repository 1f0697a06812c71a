package resp

import (
	"time"

	"github.com/laurocaetano/foxtail/resp/internal/flow"
	"github.com/laurocaetano/foxtail/resp/turn"
)

// A node that lags has old users. Before it logs a client in, refuses a request, or runs a command that no log entry or
// read judges again, the node therefore proves that its state is at least as recent as the request. The proof is a
// linearizable read, which all requests share that have been received by then.

// recency is what a connection knows about the node's state, relative to the input that has been received so far.
type recency struct {
	ticket   uint64 // of a read that was asked for after that input had arrived; 0: none was
	isProven bool   // The state holds everything that was acknowledged before that input arrived.
	// hasFront is true for HTTP. The input arrives at the front, which reports that, and the session reads it later.
	hasFront bool
}

// received is called when more input has arrived, for which the earlier proof does not hold.
func (r *recency) received() { r.ticket, r.isProven = 0, false }

// proof is the result of asking whether the node's users are current.
type proof uint8

const (
	proven   proof = iota
	awaited        // The read is under way.
	unproven       // The read has failed, or was not tried because the node cannot serve.
)

// prospect is what a node knows about the chances of a linearizable read.
type prospect uint8

const (
	readsSucceed prospect = iota
	readsStall            // Reads have failed lately, or wait for a long script or for disks. Operators do not wait.
	readsRefused          // The node is loading, or a script is overdue. Nobody waits.
)

const (
	// scriptPatience is how long a long entry may delay logins and diagnosis, which an operator needs to end the entry.
	scriptPatience = 100 * time.Millisecond
	// prospectPeriod is how often the prospect is checked while a request or a session waits for a proof.
	prospectPeriod = 20 * time.Millisecond
)

// prospect returns the chances of a linearizable read that starts now.
func (v *serving) prospect() prospect {
	switch p := &v.progress; {
	case v.gate.Has(flow.Loading | flow.Overdue):
		return readsRefused
	case v.readsFail || p.Removed || p.AwaitsDisks || v.busy.runsFor() >= scriptPatience,
		v.node == nil && v.replica.IsCutOff(v.now.Mono):
		return readsStall
	}
	return readsSucceed
}

// prove finds out whether the state is as recent as the input for which r stands, and starts a read if it must. A
// client that is hurried does not wait for a read that will probably fail.
func (a *access) prove(r *recency, isHurried bool) proof {
	prospect := a.serving.prospect()
	if r.ticket == 0 && !r.isProven && (prospect == readsSucceed || prospect == readsStall && !isHurried) {
		r.ticket, r.isProven = a.replica.Read()
	}
	// A later round that has succeeded also covers a ticket whose own round has failed.
	r.isProven = r.isProven || r.ticket != 0 && r.ticket <= a.reads.readyTicket
	switch {
	case r.isProven:
		return proven
	case r.ticket <= a.reads.failedTicket, prospect == readsRefused, prospect == readsStall && isHurried:
		return unproven
	}
	a.bell.Ring()
	return awaited
}

// onRead is called when a read round has ended, and has the waiting requests and sessions judged again.
func (a *access) onRead() {
	if a.gate.Wake(flow.Users); len(a.unconfirmed) > 0 {
		a.bell.Ring()
	}
}

// turn wakes the waiting requests when the prospect changes, and confirms sessions as soon as the node can read.
func (a *access) turn(now time.Duration) turn.Wake {
	if prospect := a.serving.prospect(); prospect != a.prospect {
		a.prospect = prospect
		a.gate.Wake(flow.Users)
	}
	if a.prospect == readsSucceed {
		a.confirmAll()
	} else if len(a.unconfirmed) > 2*len(a.clients.byID) { // Clients come and go during a long outage.
		a.forgetSettled()
	}
	if len(a.unconfirmed) == 0 && a.gate.Holds(flow.Users) == 0 {
		return turn.Idle()
	}
	return turn.At(now + prospectPeriod)
}
