package sim

import (
	"math/rand/v2"
	"time"
)

// yearMax is more than the clocks of all machines are ever set ahead, but for wrongByYears.
const yearMax = 365 * 24 * time.Hour

// wrongByYears sets the clock of a leader that knows those of at least two others. Its time
// must not reach the log (C2).
func wrongByYears(f *faults, r *rand.Rand) bool {
	l := f.w.leader(1)
	if l == nil || f.w.disaster || !f.mayLose(l) {
		return false
	}
	d := between(r, 10*time.Millisecond, 3*time.Second)
	// A change of members could leave it with one other. And the others must have heard that it is right
	// again before the next clock is wrong.
	f.alone = f.w.now + d + time.Second
	l.years = pick[time.Duration](r, 10, -10) * yearMax
	f.lasts(d, func() { l.years = 0 })
	return true
}

// removedReturns removes a node that is down. When it starts again, it finds out from the others,
// and takes no part in anything.
func removedReturns(f *faults, r *rand.Rand) bool {
	p := f.any(r)
	if f.w.mode == Memory || !f.mayLose(p) {
		return false
	}
	id := p.stats.NodeID
	p.crash(r.IntN(2) == 0)
	via := f.any(r)
	if via == p {
		return false
	}
	f.change(via, func(done func(error)) { via.node.RemoveMember(id, done) })
	p.restartAfter(between(r, 0, 4*time.Second))
	return true
}
