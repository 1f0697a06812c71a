package sim

import (
	"testing"
	"time"
)

// A restored sole voter that reaches no peer leads alone, as the known issues say. Stalls that were scheduled before
// the restore must therefore not isolate the node, but later stalls must still occur.
func TestScheduledStallsSpareARestoredSoleVoter(t *testing.T) {
	play(t, layout{mode: Always, nodes: 3}, func(s scenario) {
		leader, follower, _ := s.voters(1)
		flap(s.faults, s.rng("flap", 0))
		s.faults.stallLater(time.Second, leader, follower, time.Second)
		s.faults.stallLater(4*time.Second, leader, follower, time.Second)

		s.faults.keepWitnessesReachable()
		s.runFor(5 * time.Second)
		if s.faults.under != 1 {
			s.failf("%d stalls have begun, want only the late one", s.faults.under)
		}
		s.faults.release()
	})
}
