package sim

import (
	"testing"

	"github.com/laurocaetano/foxtail/cluster/node/history"
)

// A leader replies to WATCH without asking other nodes. If the leader was deposed without knowing it, the watch begins
// too early, so a write before WATCH aborts EXEC. The history check allows such an abort only where proc.deposedAt
// proves that cause.
func TestWatchAtDeposedLeaderBeginsEarly(t *testing.T) {
	play(t, layout{mode: EverySec, nodes: 3}, func(s scenario) {
		old, a, b := s.voters(1)
		c := s.connect(old)
		c.expect(history.OK, "SET", "key", "first")
		transact := func(want string, isDeposed bool) {
			began := s.now
			if c.expect(history.OK, "WATCH", "key"); old.deposedAt >= began != isDeposed {
				s.failf("WATCH began at %v, and the node last led as a deposed leader at %v", began, old.deposedAt)
			}
			s.faults.endAll()
			s.until("all follow the new leader", healLimit, s.settled)
			c.expect(history.OK, "MULTI")
			c.expect("+QUEUED", "SET", "key", "third")
			c.expect(want, "EXEC")
		}
		old.pause(0)
		s.cutOff(old)
		s.until("another node leads", healLimit, func() bool { return s.leader(1) == a || s.leader(1) == b })
		s.connect(s.leader(1)).expect(history.OK, "SET", "key", "second")
		old.resume()
		transact(history.Null, true)
		c.expect("second", "GET", "key")
		transact("*1 "+history.OK, false)
	})
}
