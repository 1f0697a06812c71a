package cluster

import "time"

// describe adds the history of the brake to a group's status.
func (b *backpressure) describe(s *GroupStatus, now time.Duration) { b.record.describe(s, now) }

// brakeRecord accumulates, by cause, the time for which the leader has paused client writes.
type brakeRecord struct {
	last   demand        // the throttling request that paused writes most recently
	lastAt time.Duration // the last time at which writes were known to be paused
	isHeld bool
	totals [brakeCauses]time.Duration
}

// note records that writes are paused from now on because of the throttling request heldFor. A zero heldFor means that
// writes are not paused.
func (r *brakeRecord) note(heldFor demand, now time.Duration) {
	if r.isHeld {
		r.totals[r.last.cause] += now - r.lastAt
		r.lastAt = now
	}
	if r.isHeld = heldFor != (demand{}); r.isHeld {
		r.last = heldFor
		r.lastAt = now
	}
}

// describe fills in the fields of s that report write throttling.
func (r *brakeRecord) describe(s *GroupStatus, now time.Duration) {
	s.BrakeCause = forNothing.String()
	s.BrakeTimes = map[string]time.Duration{}
	if now-r.lastAt <= time.Second { // the brake is applied and released many times per second
		s.BrakeCause = r.last.cause.String()
		s.BrakeMember = r.last.member
	}
	for cause, total := range r.totals {
		if total > 0 {
			s.BrakeTimes[brakeCause(cause).String()] = total
		}
	}
}
