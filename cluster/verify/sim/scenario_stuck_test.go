package sim

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/cluster/verify/history"
)

// leaveBehind cuts a follower off, and writes until no other node has the entries that the follower needs next.
func (s scenario) leaveBehind(p *proc, c *scriptedClient) {
	s.cutOff(p)
	for _, o := range s.faults.others(p) {
		for end := s.now + settleLimit; o.of(1).First <= p.of(1).Last+1; c.fill() {
			if s.now > end {
				s.failf("node %d needs no snapshot from node %d\n%s", p.i, o.i, s.describe())
			}
		}
	}
}

// The leader crashes while a long script runs. The script cannot end until the cluster commits a verdict (keep or
// kill). That commit needs the lagging follower, which first needs a snapshot from the node that is still in the
// script.
func TestLeaderDiesInScriptWhileFollowerNeedsSnapshot(t *testing.T) {
	tier.Medium(t)
	for _, mode := range []Mode{Always, Memory} {
		t.Run(mode.String(), func(t *testing.T) {
			play(t, layout{mode: mode, nodes: 3}, func(s scenario) {
				leader, level, behind := s.voters(1)
				c := s.connect(leader)
				s.leaveBehind(behind, c)
				c.send([]string{"EVAL", longScript, "1", "scripted", "value"})
				s.until("the follower runs the script", time.Second, func() bool {
					_, runs := level.core.State().RunningScript()
					return runs
				})
				leader.crash(false)
				s.requireService(level, behind)
				s.connect(behind).expect("value", "GET", "scripted")
			})
		})
	}
}

// The log entry of a long script takes the last free bytes of the disk. Reads wait until the script ends, so the entry
// with the script's verdict (keep or kill) must still be written.
func TestScriptThatFillsTheDiskStopsNoReads(t *testing.T) {
	// The size of the value decides whether the script or its verdict takes the last bytes.
	for _, test := range []struct{ nodes, valueBytes int }{
		{1, 100}, {1, 400}, {1, 768}, {1, 10_000}, {3, 100}, {3, 400}, {3, 768}, {3, 10_000},
	} {
		t.Run(fmt.Sprint(test.nodes, "-", test.valueBytes), func(t *testing.T) {
			play(t, layout{mode: Always, nodes: test.nodes}, func(s scenario) {
				c := s.connect(s.leader(1))
				c.expect(history.OK, "SET", "kept", "value")
				for _, p := range s.faults.others() {
					s.faults.fill(p, 0, 0)
				}
				reply := "1"
				for i := 0; i < 1000 && reply == "1"; i++ {
					reply = c.do("EVAL", longScript, "1", "key"+strconv.Itoa(i), strings.Repeat("x", test.valueBytes))
				}
				if !strings.HasPrefix(reply, "-NOSPACE") {
					s.failf("the last script got %q, want -NOSPACE", reply)
				}
				for _, p := range s.faults.others() {
					s.connect(p).expect("value", "GET", "kept")
				}
			})
		})
	}
}

// Without maxmemory, an in-memory node has room for its old data and an incoming snapshot. It therefore keeps its keys
// until the snapshot is complete, and can be recovered if the other nodes are lost during the transfer.
func TestSurvivorOfAnUnfinishedSnapshotHasItsKeys(t *testing.T) {
	play(t, layout{mode: Memory, nodes: 3}, func(s scenario) {
		leader, other, survivor := s.voters(1)
		s.connect(survivor).expect(history.OK, "SET", "kept", "value")
		s.leaveBehind(survivor, s.connect(leader))
		s.faults.endAll()
		s.faults.slowLinks(survivor, 0, 16<<10)
		s.until("a snapshot is under way", healLimit, func() bool {
			return strings.Contains(s.describe(), "StateSnapshot")
		})
		s.runFor(time.Second) // the link carries a fifth of the snapshot meanwhile
		s.disaster = true     // the survivor lacks acknowledged entries
		for _, p := range []*proc{leader, other} {
			p.replaceDisk()
		}
		s.cutOff(survivor) // The rest of the snapshot must not arrive.
		isRecovered := false
		survivor.recoverInMemory(func() { isRecovered = true })
		s.until("the survivor serves", settleLimit, func() bool { return isRecovered && survivor.ready() })
		c := s.connect(survivor)
		c.expect("value", "GET", "kept")
		c.expect(history.Null, "GET", "key99") // the snapshot was incomplete
	})
}

// A follower's stalled disk delays its replies to a new leader until the leader has compacted the entries that the
// replies refer to. The leader can no longer compare those entries with its own, and must stop suspecting a divergent
// log once the follower has caught up.
func TestLateReplyIsNotTreatedAsLogDivergence(t *testing.T) {
	tier.Medium(t)
	play(t, layout{mode: Always, nodes: 3}, func(s scenario) {
		_, next, stalled := s.voters(1)
		s.faults.stallUntilRepaired(stalled)
		s.lead(1, next)
		c, elected := s.connect(next), next.of(1).Last
		for end := s.now + stallTime; next.of(1).First <= elected+100; c.fill() {
			if s.now > end {
				s.failf("the leader does not compact its log\n%s", s.describe())
			}
		}
		s.faults.endAll()
		s.until("the follower has caught up", settleLimit, s.settled)
		for _, m := range next.of(1).Members {
			if m.Other {
				s.failf("the leader says that member %d has another history", m.Number)
			}
		}
	})
}

// On a low-bandwidth link, one message takes longer than the ping timeout, and the leader's pings wait behind that
// message. If the leader closed the link, the follower would get the beginning of the same message forever.
func TestFollowerCatchesUpWhenOneMessageOutlastsThePingTimeout(t *testing.T) {
	play(t, layout{mode: EverySec, nodes: 3, isLarge: true}, func(s scenario) {
		leader, follower, _ := s.voters(1)
		s.faults.slowLinks(follower, 0, 8<<10)
		s.connect(leader).expect(history.OK, "SET", "key", strings.Repeat("x", 100<<10))
		s.runFor(lookEvery) // The leader's status now includes the write.
		want := leader.of(1).Applied
		if follower.of(1).Applied >= want {
			s.failf("the follower is not behind: nothing was tested")
		}
		s.until("the follower has the write", time.Minute, func() bool { return follower.of(1).Applied >= want })
	})
}

// With a slow disk, the first fsyncs of a new cluster run in the background, so clients can connect before the entry
// that sets the feature level is applied. The bootstrap node must not serve them until then.
func TestFounderWithASlowDiskServesOnlyAtItsFeatureLevel(t *testing.T) {
	w := newScenarioWorld(layout{mode: Always, nodes: 1})
	w.cfg.syncCost = 100 * time.Millisecond
	r := w.perform(func() {
		p := w.procs[0]
		p.start("")
		w.until("the node serves", formLimit, func() bool { return p.node != nil && p.node.MayServe() })
		if got := p.node.Level(); got != p.level {
			w.failf("the node serves at level %d, want %d", got, p.level)
		}
	})
	if r.Err != nil {
		t.Fatal(r.Err)
	}
}

// A former leader has an uncommitted entry, and the other nodes lose their newer, unsynced entries in a power failure.
// The old entry is then committed, so the entry that marks the data loss comes after it. The simulator must accept
// that.
func TestOldEntryMayPrecedeTheMarkerOfALoss(t *testing.T) {
	tier.Medium(t)
	outcomes := map[string]int{}
	script := func(s scenario) {
		former, a, b := s.voters(1)
		c := s.connect(former)
		c.expect(history.OK, "SET", "key", "first")
		s.cutOff(former)
		c.send([]string{"SET", "key", "old"})
		s.until("another node leads", healLimit, func() bool { return s.leader(1) == a || s.leader(1) == b })
		s.connect(a).expect(history.OK, "SET", "key", "lost")
		for _, p := range []*proc{a, b} {
			p.crash(true)
		}
		s.faults.release()
		for _, p := range []*proc{a, b} {
			p.revive()
		}
		s.requireService(former, a, b)
		outcomes[s.connect(a).do("GET", "key")]++
	}
	for i := range 16 { // A power loss keeps a random part of the unsynced entries.
		play(t, layout{mode: No, nodes: 3, seedOffset: i}, script)
	}
	if outcomes["old"] == 0 {
		t.Errorf("the old entry never took effect: %v", outcomes)
	}
}

// The disk of a new node fills before the node is admitted. The node stops, and joins once it has room.
func TestNewNodeWithAFullDiskJoinsLater(t *testing.T) {
	tier.Medium(t)
	play(t, layout{mode: Always, nodes: 4}, func(s scenario) {
		p := s.nodesOf(1, "learner")[0]
		p.crash(false)
		p.wipe()
		s.until("the new node runs", healLimit, func() bool { return p.node != nil })
		s.faults.fill(p, 0, 0)
		s.until("the new node stops", healLimit, func() bool { return p.node == nil })
		s.requireService(s.faults.others(p)...)
		s.faults.release()
		s.until("the new node serves", settleLimit, func() bool { return p.ready() && p.node.MayServe() })
	})
}

// A follower's disk has room for the log, but not for the snapshot that the follower needs. The first advice of the
// status must be to free disk space.
func TestStatusNamesADiskWithoutRoomForASnapshot(t *testing.T) {
	tier.Medium(t)
	play(t, layout{mode: Always, nodes: 3}, func(s scenario) {
		leader, lagging, _ := s.voters(1)
		lagging.crash(false)
		c := s.connect(leader)
		for range 3 {
			c.fill()
		}
		s.faults.fill(lagging, 16<<10, 0)
		lagging.start("join")
		s.until("the snapshot does not fit", healLimit, func() bool {
			lagging.look()
			return lagging.of(1).SnapshotError != nil
		})
		s.audit(leader)
		if s.stats.Audits.Steps != 1 {
			s.failf("the audit has carried out %d steps, want 1", s.stats.Audits.Steps)
		}
		lagging.look()
		if lagging.of(1).SnapshotError != nil {
			s.failf("the error remains after the follower has caught up")
		}
	})
}

// A new node replies -LOADING until it has stored a snapshot. If its disk fails before that, waiting does not help, so
// the status must first advise the operator to repair the disk.
func TestStatusNamesTheFailedDiskOfAStartingNode(t *testing.T) {
	tier.Medium(t)
	for name, failDisk := range map[string]func(*faults, *proc){
		"stalled": func(f *faults, p *proc) { f.stallUntilRepaired(p) },
		"full":    func(f *faults, p *proc) { f.fill(p, 0, 0) },
	} {
		t.Run(name, func(t *testing.T) {
			if name != "full" {
				tier.Medium(t)
			}
			play(t, layout{mode: Always, nodes: 3}, func(s scenario) {
				leader, starting, _ := s.voters(1)
				s.connect(leader).fill()
				starting.wipe()
				s.until("the new node is admitted", healLimit, func() bool {
					starting.look()
					return starting.node != nil && starting.of(1).Leader != 0
				})

				failDisk(s.faults, starting)
				s.audit(leader)
				if s.stats.Audits.Steps != 1 {
					s.failf("the audit has carried out %d steps, want 1", s.stats.Audits.Steps)
				}
			})
		})
	}
}

// The operator promotes two learners of an in-memory cluster. The only voter is a quorum now, but not after the
// promotion, so the simulator must not kill the learners when it checks that a healthy quorum makes progress.
func TestQuorumCannotSpareLearnersThatAreBeingPromoted(t *testing.T) {
	play(t, layout{mode: Memory, nodes: 3}, func(s scenario) {
		leader, a, b := s.voters(1)
		for _, p := range []*proc{a, b} {
			s.faults.change(leader, func(done func(error)) { leader.node.Demote(p.stats.NodeID, done) })
		}
		q := &quorum{w: s.world, healed: []*proc{leader}, rest: []*proc{a, b}}
		s.until("the quorum can spare the learners", healLimit, func() bool { return q.canSpare(a) })
		s.promote()
		if q.canSpare(a) {
			s.failf("a node that is about to become a voter may be killed")
		}
		s.until("the learners are voters", healLimit, func() bool { return len(s.votersOf(1)) == 3 })
	})
}

// A voter with a stalled disk cannot store its vote, so an election that needs this voter never ends. The node must
// report its disk, because the missing leader is only a consequence.
func TestNodeWithoutALeaderReportsItsStalledDisk(t *testing.T) {
	play(t, layout{mode: Always, nodes: 3}, func(s scenario) {
		leader, stalled, other := s.voters(1)
		leader.crash(false)
		s.faults.stallUntilRepaired(stalled)
		s.runFor(5 * time.Second) // The node closes its client connections once during this time.
		if info := s.connect(stalled).do("INFO", "everything"); !strings.Contains(info, "serving_reads:disk-stalled") {
			s.failf("INFO does not name the stalled disk:\n%s", info)
		}
		s.audit(other)
	})
}

// A command that changes the connection's state, such as SELECT, is waiting when the node loses quorum. The requests
// after that command depend on it, so they must neither run nor get replies, and the node closes the connection.
func TestRequestsAfterAnAbortedSetupCommandDoNotRun(t *testing.T) {
	play(t, layout{mode: Always, nodes: 3}, func(s scenario) {
		_, isolated, _ := s.voters(1)
		s.connect(isolated).expect(history.OK, "CLIENT", "PAUSE", "60000", "ALL")
		setups := [][]string{{"CLIENT", "REPLY", "SKIP"}, {"SELECT", "1"}, {"MULTI"}}
		var clients []*scriptedClient
		for _, setup := range setups {
			c := s.connect(isolated)
			c.send(setup)
			c.send([]string{"SET", "key", "value"})
			clients = append(clients, c)
		}
		s.cutOff(isolated)
		for i, c := range clients {
			s.until("the connection closes", healLimit, func() bool { return c.sock == nil })
			if len(c.replies) != 1 {
				s.failf("%q and SET get %q, want only the end of the connection", setups[i], c.replies)
			}
		}
	})
}

// A voter loses its disk while the other nodes are frozen. Their last status still says that the cluster tolerates one
// failure. A frozen node could not report that status, so the simulator must not rely on it and kill a second voter.
func TestSimulatorIgnoresTheStatusOfFrozenNodes(t *testing.T) {
	play(t, layout{mode: Always, nodes: 3}, func(s scenario) {
		s.runFor(2 * time.Second) // The formation of the cluster no longer counts as a change of members.
		leader, lost, other := s.voters(1)
		leader.pause(0)
		other.pause(0)
		lost.wipe()
		s.runFor(lookEvery)
		if says, _ := s.judge(leader); says.MayFail != 1 {
			s.failf("the leader has noticed the loss: nothing was tested")
		}
		for i := range 10 {
			if killNodeThatMayFail(s.faults, s.rng("claim", i)) {
				s.failf("a second voter was killed")
			}
		}
	})
}

// A single node is frozen, and both its disk and its memory are full. The simulated operator follows the advice of the
// status, and must need exactly one step for each of the three faults.
func TestStatusAdviceRepairsThreeFaultsOfOneNode(t *testing.T) {
	w := newScenarioWorld(layout{mode: Always, nodes: 1})
	w.evicts = true
	playIn(t, w, func(s scenario) {
		p := s.leader(1)
		c := s.connect(p)
		c.expect(history.OK, "CONFIG", "SET", "maxmemory", "1")
		s.faults.fill(p, 0, 0)
		for i := 0; !strings.HasPrefix(c.do("DEL", probeValue), "-NOSPACE"); i++ {
			if i > 1000 {
				s.failf("the disk does not fill")
			}
		}
		p.pause(0)
		s.audit(p)
		if s.stats.Audits.Steps != 3 {
			s.failf("the audit has carried out %d steps, want 3", s.stats.Audits.Steps)
		}
	})
}
