package cluster

import "time"

// brakeRecord sums up the time for which the leader has held writes.
type brakeRecord struct {
	last   demand        // for which writes have last waited
	lastAt time.Duration // the last time at which they were known to wait
	isHeld bool
	totals [brakeCauses]time.Duration
}

// note records the demand for which writes wait from now on. The zero demand says that writes run.
func (r *brakeRecord) note(heldFor demand, now time.Duration) {
	if r.isHeld {
		r.totals[r.last.cause] += now - r.lastAt
		r.lastAt = now
	}
	if r.isHeld = heldFor != (demand{}); r.isHeld {
		r.last, r.lastAt = heldFor, now
	}
}

// describe fills in the fields of a status that concern the brake.
func (r *brakeRecord) describe(s *GroupStatus, now time.Duration) {
	s.BrakeCause, s.BrakeTimes = forNothing.String(), map[string]time.Duration{}
	if now-r.lastAt <= time.Second { // the brake is applied and released many times per second
		s.BrakeCause, s.BrakeMember = r.last.cause.String(), r.last.member
	}
	for cause, total := range r.totals {
		if total > 0 {
			s.BrakeTimes[brakeCause(cause).String()] = total
		}
	}
}
