package sim

import (
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/node/history"
)

// The leader hears two of four followers, so Raft lets it stay. Without its own disk it commits nothing, whereas those
// followers are a healthy quorum with a voter that the leader cannot reach.
func TestStalledLeaderThatMissesAVoterGivesWay(t *testing.T) {
	play(t, layout{mode: Always, nodes: 5}, func(s scenario) {
		leader, followers := s.leader(1), s.nodesOf(1, "follower")
		followers[0].crash(false)
		s.faults.cutPaths(leader, true, false, followers[1])
		s.runFor(1500 * time.Millisecond) // the leader notices the silence, but does not hand over for that alone yet
		s.faults.stallUntilRepaired(leader)
		s.requireService(followers[1:]...)
	})
}

// Any leader would be as busy as this one. With the longest turns, its pings take as long as those of a slow network.
func TestBusyLeaderKeepsTheLeadership(t *testing.T) {
	for _, turnDelay := range []time.Duration{0, 110 * time.Millisecond, 300 * time.Millisecond} {
		play(t, layout{mode: Always, nodes: 3}, func(s scenario) {
			// The load begins later, because the rest of a heartbeat interval, the first slow turn and the first round
			// would add up to an election timeout.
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

// A follower has the whole log, and needs many seconds to apply it. No key would expire while that follower led.
func TestKeysExpireBesideANodeThatStillAppliesOldEntries(t *testing.T) {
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

// The slow leader gets no report from a voter of the healthy quorum. Every other node misses a voter too, so only the
// delays show that another node should lead.
func TestSlowLeaderThatMissesAVoterGivesWay(t *testing.T) {
	play(t, layout{mode: Always, nodes: 5}, func(s scenario) {
		leader, followers := s.leader(1), s.nodesOf(1, "follower")
		s.faults.cutPaths(followers[0], true, true, followers[1:]...)
		s.faults.cutPaths(leader, true, true, followers[1])
		s.runFor(2 * time.Second) // the last report of that voter goes out of date
		s.faults.slowLinks(leader, 300*time.Millisecond, 0)
		s.requireService(followers[1:]...)
	})
}

// The only voter that the slow leader reaches has a wrong clock, and takes over once its clock is corrected.
func TestSlowLeaderGivesWayToACorrectedClock(t *testing.T) {
	play(t, layout{mode: EverySec, nodes: 3}, func(s scenario) {
		leader, reached, missed := s.voters(1)
		reached.skew -= time.Hour
		s.faults.cutPaths(leader, true, true, missed)
		s.faults.slowLinks(leader, 300*time.Millisecond, 0)
		s.requireService(reached, missed)
	})
}

// A burst of writes is queued on the leader's narrow links when the handover begins, so the successor gets the whole
// log much later than the earlier pings suggest. Giving up would only let new writes lengthen the queue.
func TestHandoverOutlastsTheQueueOfANarrowLink(t *testing.T) {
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

// The leader has a narrow link to one voter, and a slight delay to another voter. The leader still belongs to a healthy
// quorum, so the liveness phase must demand service from that quorum, and not from the voter behind the narrow link.
func TestLeaderWithOneNarrowAndOneDelayedLinkServesItsQuorum(t *testing.T) {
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

// A follower falls behind on a very narrow link, which then becomes wide enough for the load. The queue on that link
// must drain at the new rate.
func TestFollowerCatchesUpWhenItsLinkWidens(t *testing.T) {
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

// The write is in the log of the former leader, which cannot know whether a follower has received the entry.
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
