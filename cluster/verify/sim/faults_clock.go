package sim

import (
	"math/rand/v2"
	"time"
)

const (
	year = 365 * 24 * time.Hour

	// driftMax is the largest relative error of a clock's rate, and skewAtStartMax the largest error of its first time.
	driftMax       = 0.005
	skewAtStartMax = time.Second
	// clockTolerance is how far the manual lets the log's time be from a time that most clocks have reached, plus the
	// rounding to milliseconds.
	clockTolerance = 105 * time.Millisecond
)

// logAheadMax returns how far the time of an entry may be ahead of the true time (C2). The bound covers the drift and
// the lasting errors of all clocks, but not the steps of stepLeadersClock.
func (w *world) logAheadMax() time.Duration {
	return max(w.skewMax, skewAtStartMax) + time.Duration(driftMax*float64(w.now)) + clockTolerance
}

func wrongByYears(f *faults, r *rand.Rand) bool {
	return f.stepLeadersClock(r, pick[time.Duration](r, 10, -10)*year)
}

// wrongBySeconds makes an error that is too small for the leader to give up the leadership.
func wrongBySeconds(f *faults, r *rand.Rand) bool {
	return f.stepLeadersClock(r, pick[time.Duration](r, 1, 1, -1)*between(r, 2*time.Second, 50*time.Second))
}

// stepLeadersClock briefly sets the leader's clock ahead or back, provided that the leader can compare its clock with
// at least two other nodes. The wrong time must not reach the log (C2).
func (f *faults) stepLeadersClock(r *rand.Rand, step time.Duration) bool {
	l := f.w.leader(1)
	if l == nil || f.w.disaster || !f.mayLose(l) {
		return false
	}
	d := between(r, 10*time.Millisecond, 3*time.Second)
	// Block other faults: a membership change could leave the leader with only one peer. The peers must also learn
	// that this clock is correct again before another clock goes wrong.
	f.alone = f.w.now + d + time.Second
	l.step = step
	f.lasts(d, func() { l.step = 0 })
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
