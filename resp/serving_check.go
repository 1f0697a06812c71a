package resp

import (
	"time"

	"github.com/laurocaetano/foxtail/resp/internal/cause"
)

// servingCheck is the fresh read and the empty write by which RAFT STATUS PROBE tests a node. Concurrent requests share
// one check, so that they add at most one entry to the log at a time.
type servingCheck struct {
	serving *serving
	writes  *writes

	waiting      []func() // to be called when the check ends
	until        time.Duration
	awaitsRead   bool
	writeBeganAt time.Duration // 0: no write is under way
}

// checkSlack is how much longer than failover-hold a check waits, so that it sees the timeouts of its requests.
const checkSlack = 3 * samplePeriod

// start calls done once the serving state reflects a read and a write that began now. If reads are known to fail, done
// is called at once.
func (k *servingCheck) start(done func()) {
	v := k.serving
	if v.node == nil || v.sharedCause() != cause.None {
		done()
		return
	}
	if k.waiting = append(k.waiting, done); len(k.waiting) > 1 {
		return
	}
	k.until, k.awaitsRead, v.probe.nextAt = v.now.Mono+v.hold+checkSlack, true, 0
	if k.writeBeganAt == 0 && v.writeCause() != cause.DiskFull {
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

// writeIsOverdue reports whether the write has waited for longer than clients' writes do.
func (k *servingCheck) writeIsOverdue() bool {
	return k.writeBeganAt != 0 && k.serving.now.Mono-k.writeBeganAt > k.serving.hold
}

// turn ends the check when both requests have ended, or its time is over.
func (k *servingCheck) turn() {
	if len(k.waiting) == 0 || (k.awaitsRead || k.writeBeganAt != 0) && k.serving.now.Mono < k.until {
		return
	}
	waiting := k.waiting
	k.waiting, k.awaitsRead = nil, false
	for _, done := range waiting {
		done()
	}
}
