package cluster

import "time"

// BrakeStatus says why a leader slows writes on purpose.
type BrakeStatus struct {
	Cause  string // the work for which writes have waited within the last second, or "none"
	Member uint64 // the node for which that work is done
	// Held is, for each cause, the total time for which this process has held writes as the leader.
	Held map[string]time.Duration
}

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

func (r *brakeRecord) status(now time.Duration) BrakeStatus {
	s := BrakeStatus{Cause: forNothing.String(), Held: map[string]time.Duration{}}
	if now-r.lastAt <= time.Second { // the brake is applied and released many times per second
		s.Cause, s.Member = r.last.cause.String(), r.last.member
	}
	for cause, total := range r.totals {
		if total > 0 {
			s.Held[brakeCause(cause).String()] = total
		}
	}
	return s
}
