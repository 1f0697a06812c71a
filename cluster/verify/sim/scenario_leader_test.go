package sim

import (
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/cluster/verify/history"
)

// The leader hears two of four followers, so Raft does not depose it. When its own disk stalls, it can commit nothing.
// Those two followers form a healthy quorum with a voter that the leader cannot hear, so the leader must step aside.
func TestStalledLeaderThatMissesAVoterGivesWay(t *testing.T) {
	play(t, layout{mode: Always, nodes: 5}, func(s scenario) {
		leader, followers := s.leader(1), s.nodesOf(1, "follower")
		followers[0].crash(false)
		s.faults.cutPaths(leader, true, false, followers[1])
		// The leader notices the silent voter, but does not yet transfer leadership for that reason alone.
		s.runFor(1500 * time.Millisecond)
		s.faults.stallUntilRepaired(leader)
		s.requireService(followers[1:]...)
	})
}

// Load is no reason to transfer leadership, because any other leader would be just as busy. The test delays each
// iteration of the leader's event loop. At 300 ms, pings take as long as on a slow network, and the leader must still
// not change.
func TestBusyLeaderKeepsTheLeadership(t *testing.T) {
	tier.Medium(t)
	for _, turnDelay := range []time.Duration{0, 110 * time.Millisecond, 300 * time.Millisecond} {
		play(t, layout{mode: Always, nodes: 3}, func(s scenario) {
			// The load begins a second after the event loop slows down. If both began together, the delays would add up
			// to an election timeout.
			leader := s.leader(1)
			leader.turnDelay = turnDelay
			s.runFor(time.Second)
			if s.leader(1) != leader {
				s.failf("C31: the leader has changed without a fault, before the load")
			}
			s.checkBusyLeader(100*time.Millisecond, 10*time.Second)
		})
	}
}

// A follower has the whole log, but needs many seconds to apply it. Only the leader proposes the expiry of keys that
// no client reads, so that follower must not lead, or no such key would expire until the follower had caught up.
func TestKeysExpireWhileANodeStillAppliesOldEntries(t *testing.T) {
	for name, replaceLeader := range map[string]func(s scenario, leader, behind *proc){
		"it is elected": func(s scenario, leader, behind *proc) {
			leader.post(func() { leader.node.Transfer(1, behind.stats.NodeID, func(error) {}) })
			s.until("the node is elected", time.Second, func() bool { return behind.ledTerm != 0 })
		},
		"the leader stops": func(s scenario, leader, _ *proc) {
			leader.post(leader.node.PrepareStop)
			leader.post(leader.node.Shutdown)
			s.runFor(time.Second)
		},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, layout{mode: Always, nodes: 3}, func(s scenario) {
				leader, level, behind := s.voters(1)
				behind.turnDelay = 20 * time.Millisecond
				c := s.connect(level)
				for range 20 {
					c.expect("1", "EVAL", "for i = 1, 400 do redis.call('INCR', KEYS[1]) end return 1", "1", "n")
				}
				s.runFor(time.Second)
				replaceLeader(s, leader, behind)
				c.expect(history.OK, "SET", "token", "x", "PX", "200")
				s.runFor(time.Second)
				// This check precedes the read, because a read of an overdue key proposes the missing entry.
				if left, _ := level.core.State().Timers().Backlog(); left > 0 {
					s.failf("C30: a key that no client reads has not expired")
				}
				if got := c.do("EXISTS", "token"); got != "0" {
					s.failf("C30: EXISTS replies %s for a key that has expired", got)
				}
				if !behind.core.IsBehind() {
					s.failf("the node has caught up: nothing was tested")
				}
			})
		})
	}
}

// The leader's links are slow, and it cannot reach one voter of the healthy quorum. Every other node is also cut off
// from some voter, so only the measured delays show that another node should lead.
func TestSlowLeaderThatMissesAVoterGivesWay(t *testing.T) {
	tier.Medium(t)
	play(t, layout{mode: Always, nodes: 5}, func(s scenario) {
		leader, followers := s.leader(1), s.nodesOf(1, "follower")
		s.faults.cutPaths(followers[0], true, true, followers[1:]...)
		s.faults.cutPaths(leader, true, true, followers[1])
		s.runFor(2 * time.Second) // The leader's last report from followers[1] becomes outdated.
		s.faults.slowLinks(leader, 300*time.Millisecond, 0)
		s.requireService(followers[1:]...)
	})
}

// The only voter that the slow leader reaches has a wrong clock, and must still take over.
func TestSlowLeaderGivesWayToAWrongClock(t *testing.T) {
	play(t, layout{mode: EverySec, nodes: 3}, func(s scenario) {
		leader, reached, missed := s.voters(1)
		reached.skew -= time.Hour
		s.faults.cutPaths(leader, true, true, missed)
		s.faults.slowLinks(leader, 300*time.Millisecond, 0)
		s.requireService(reached, missed)
	})
}

// A large write is queued on the leader's low-bandwidth links when the leadership transfer begins, so the successor
// catches up much later than the earlier pings suggest. The leader must not abort the transfer, because new writes
// would only lengthen the queue.
func TestHandoverOutlastsTheQueueOfANarrowLink(t *testing.T) {
	tier.Medium(t)
	for burstAt := time.Second; burstAt <= 2*time.Second; burstAt += 250 * time.Millisecond {
		play(t, layout{mode: Memory, nodes: 3}, func(s scenario) {
			leader := s.leader(1)
			s.faults.slowLinks(leader, 0, 8<<10)
			s.startWriters(probeValue, leader, leader, leader, leader)
			s.runFor(burstAt)
			s.connect(leader).send([]string{"SET", "burst", strings.Repeat("x", 8<<10)})
			s.until("another node leads", 4*time.Second, func() bool { return s.leader(1) != leader })
		})
	}
}

// One follower refuses the leadership for a reason that it has not reported. The slow leader must offer the leadership
// to another voter next, although a pause lies between the two attempts.
func TestSlowLeaderTriesAnotherSuccessorAfterARefusal(t *testing.T) {
	for refuser := range 2 {
		play(t, layout{mode: Memory, nodes: 3}, func(s scenario) {
			leader, followers := s.leader(1), s.nodesOf(1, "follower")
			followers[refuser].node.Shutdown()
			s.faults.slowLinks(leader, 300*time.Millisecond, 0)
			s.until("the other one leads", 15*time.Second, func() bool { return s.leader(1) == followers[1-refuser] })
		})
	}
}

// The leader has a low-bandwidth link to one voter, and a slight delay to another voter. The leader still belongs to a
// healthy quorum, so the simulator's liveness check must demand service from that quorum, and not from the voter behind
// the low-bandwidth link.
func TestLeaderWithOneNarrowAndOneDelayedLinkServesItsQuorum(t *testing.T) {
	tier.Medium(t)
	play(t, layout{mode: EverySec, nodes: 5}, func(s scenario) {
		leader, followers := s.leader(1), s.nodesOf(1, "follower")
		followers[0].crash(false)
		narrow := s.net.path(leader, followers[1])
		narrow.bytesPerS, narrow.segments = 8<<10, true
		s.net.path(leader, followers[2]).slow = 48 * time.Millisecond
		q := quorum{w: s.world, healed: followers[1:], rest: []*proc{leader, followers[0]}}
		q.watchPaths()
		if len(q.rightfulLeaders()) == 0 {
			s.failf("the liveness phase does not accept the leader")
		}
		s.requireService(leader, followers[2], followers[3])
	})
}

// A new member is cut off from the leader only. That leader never adds the member, so another voter must take over.
func TestLeaderThatMissesANewMemberGivesWay(t *testing.T) {
	play(t, layout{mode: Always, nodes: 4}, func(s scenario) {
		leader, replaced := s.leader(1), s.nodesOf(1, "learner")[0]
		replaced.crash(false)
		s.faults.cutPaths(replaced, true, true, leader)
		replaced.wipe()
		s.until("the new member serves", livenessLimit, func() bool {
			return replaced.ready() && replaced.node.MayServe()
		})
		s.connect(replaced).expect(history.OK, "SET", "key", "value")
	})
}

// A follower falls behind on a link with very low bandwidth, which then rises enough for the load. The data that is
// queued on that link must drain at the new rate.
func TestFollowerCatchesUpWhenItsLinkWidens(t *testing.T) {
	tier.Medium(t)
	play(t, layout{mode: EverySec, nodes: 3, isLarge: true}, func(s scenario) {
		leader, current, lagging := s.voters(1)
		s.faults.slowLinks(lagging, 0, 8<<10)
		s.connect(leader).expect(history.OK, "SET", "key", strings.Repeat("x", 200<<10))
		s.runFor(lookEvery) // The leader's status now includes the write.
		want := leader.of(1).Applied
		s.faults.slowLinks(lagging, 0, 250<<10)
		s.until("the follower has the write", 2*time.Second, func() bool { return lagging.of(1).Applied >= want })
		s.requireService(current, lagging)
	})
}

// The isolated leader has appended the write to its log, and cannot know whether a follower has received the entry.
func TestLeaderThatIsCutOffReportsAnUnknownOutcomeAndIsUnready(t *testing.T) {
	play(t, layout{mode: Always, nodes: 3}, func(s scenario) {
		leader := s.leader(1)
		c := s.connect(leader)
		c.expect(history.OK, "SET", "key", "first")

		s.cutOff(leader)
		if reply := c.do("SET", "key", "second"); !strings.HasPrefix(reply, "-UNCERTAIN") {
			s.failf("the reply is %q, want an unknown outcome", reply)
		}

		s.until("/readyz fails", healLimit, func() bool { return leader.core.Readiness() != nil })
	})
}
