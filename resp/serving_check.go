package resp

import "time"

// servingCheck implements RAFT STATUS PROBE, which tests a node with a linearizable read and an empty write.
// Concurrent requests share one check, so that they add at most one entry to the log at a time.
type servingCheck struct {
	serving *serving
	writes  *writes

	waiting      []func() // waiting holds the callbacks to run when the check ends.
	until        time.Duration
	awaitsRead   bool
	writeBeganAt time.Duration // writeBeganAt is when the pending test write started, or 0 if there is none.
}

// checkSlack is how much longer than failover-hold a check waits, so that it sees the timeouts of its requests.
const checkSlack = 3 * samplePeriod

// start begins a test read and a test write, or joins the running check, and calls done once the node's health
// reflects their outcome. If reads are already known to fail, done is called at once.
func (k *servingCheck) start(done func()) {
	v := k.serving
	if v.node == nil || v.sharedCause() != causeNone {
		done()
		return
	}
	if k.waiting = append(k.waiting, done); len(k.waiting) > 1 {
		return
	}
	k.until = v.now.Mono + v.hold + checkSlack
	k.awaitsRead = true
	v.probe.nextAt = 0
	if k.writeBeganAt == 0 && v.writeCause() != causeDiskFull {
		k.writeBeganAt = max(v.now.Mono, 1)
		k.writes.whenDone(func(bool) { // a failure shows in the next Progress
			k.writeBeganAt = 0
			v.bell.Ring()
		})
	}
	v.bell.Ring()
}

// timeMax is the longest time that a check takes.
func (k *servingCheck) timeMax() time.Duration { return k.serving.hold + checkSlack + 2*samplePeriod }

func (k *servingCheck) readEnded() {
	if k.awaitsRead {
		k.awaitsRead = false
		k.serving.bell.Ring()
	}
}

// writeIsOverdue reports whether the test write has been pending for longer than failover-hold, after which a client's
// write would fail.
func (k *servingCheck) writeIsOverdue() bool {
	return k.writeBeganAt != 0 && k.serving.now.Mono-k.writeBeganAt > k.serving.hold
}

// turn calls the waiting callbacks once the test read and the test write have both finished, or the check has timed
// out.
func (k *servingCheck) turn() {
	if len(k.waiting) == 0 || (k.awaitsRead || k.writeBeganAt != 0) && k.serving.now.Mono < k.until {
		return
	}
	waiting := k.waiting
	k.waiting = nil
	k.awaitsRead = false
	for _, done := range waiting {
		done()
	}
}
