package sim

import (
	"math/rand/v2"
	"time"
)

// yearMax is an upper bound on how far any fault except wrongByYears sets a clock ahead.
const yearMax = 365 * 24 * time.Hour

// wrongByYears briefly sets the leader's clock ten years ahead or back, provided that the leader can compare its clock
// with at least two other nodes. The wrong time must not reach the log (C2).
func wrongByYears(f *faults, r *rand.Rand) bool {
	l := f.w.leader(1)
	if l == nil || f.w.disaster || !f.mayLose(l) {
		return false
	}
	d := between(r, 10*time.Millisecond, 3*time.Second)
	// Block other faults: a membership change could leave the leader with only one peer. The peers must also learn
	// that this clock is correct again before another clock goes wrong.
	f.alone = f.w.now + d + time.Second
	l.years = pick[time.Duration](r, 10, -10) * yearMax
	f.lasts(d, func() { l.years = 0 })
	return true
}

// removedReturns kills a node, removes it from the cluster, and restarts it. The node must learn of its removal from
// the other nodes, and must not act as a member.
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
