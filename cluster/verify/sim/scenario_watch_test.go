package sim

import (
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/cluster/verify/history"
)

// A leader replies to WATCH without asking other nodes. If the leader was deposed without knowing it, the watch begins
// at an outdated state, so a write from before WATCH aborts EXEC. The simulator's linearizability check allows such an
// abort only if proc.deposedAt shows that the leader was deposed.
func TestWatchAtDeposedLeaderBeginsEarly(t *testing.T) {
	play(t, layout{mode: EverySec, nodes: 3}, func(s scenario) {
		old, a, b := s.voters(1)
		c := s.connect(old)
		c.expect(history.OK, "SET", "key", "first")
		transact := func(want string, isDeposed bool) {
			began := s.now
			c.expect(history.OK, "WATCH", "key")
			if old.deposedAt >= began != isDeposed {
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

// However a transaction ends, its watches on another shard must end too, or they would abort the next transaction.
func TestEveryEndOfATransactionEndsItsRemoteWatches(t *testing.T) {
	tier.Medium(t)
	play(t, twoShards, func(s scenario) {
		c, admin := s.connect(s.leader(otherShard)), s.connect(s.leader(otherShard))
		fails := func(args ...string) {
			if reply := c.do(args...); reply[0] != '-' {
				s.failf("the reply to %v is %q, want an error", args, reply)
			}
		}
		for _, end := range []func(){
			func() { c.expect(history.OK, "DISCARD") },
			func() { c.expect("+RESET", "RESET") },
			func() { fails("EXEC", "surplus") },
			func() {
				admin.expect(history.OK, "ACL", "SETUSER", "default", "-incr")
				fails("EXEC")
			},
		} {
			c.expect(history.OK, "WATCH", "key")
			c.expect(history.OK, "MULTI")
			c.expect("+QUEUED", "INCR", "counter")
			end()
			admin.expect(history.OK, "SET", "key", "changed")
			c.expect(history.OK, "MULTI")
			c.expect("+QUEUED", "SET", "key", "next")
			c.expect("*1 "+history.OK, "EXEC")
		}
	})
}
