package cluster

import (
	"bytes"
	"log/slog"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/wal"
)

// The only voter admits a second node and is killed at once. After the restart, the admission is only in the unapplied
// log, so a node that is not in the stored peer list connects. The voter must still become the leader again.
func TestSoleVoterLeadsAgainAfterCrashDuringJoin(t *testing.T) {
	c := newTestCluster(t, 518, 1, nil)
	c.editConfig = func(cfg *Config) { cfg.Ask = c.askNow }
	const all = "n1:1 n2:1"
	first, second := c.node(1), c.addNode()
	c.kill(1)
	c.start(first, all)
	c.until("it leads", 5*time.Second, func() bool { return c.leader() != nil })
	c.start(second, all)
	c.until("another one is admitted", 5*time.Second, func() bool { return second.n.Number != 0 })
	c.kill(1)
	c.start(first, all)
	if g := first.n.groups.byID(0); g.applied == g.lastWrittenIndex() || len(first.n.Peers) != 1 {
		t.Fatalf("it knows that already: %v", first.n.Peers)
	}
	c.until("both are members", 10*time.Second, func() bool { return c.settled() && len(first.n.meta.Nodes) == 2 })
}

// The disk of node 1 is restored from a copy in which node 2 is a learner. Nodes 2 and 3 have every write.
func TestRestoredSoleVoterFollowsItsPromotedLearner(t *testing.T) {
	c := newLendingCluster(t, 2, nil)
	c.commit("early")
	older := c.node(1).fs.Clone()
	c.joinNewMachine()
	c.awaitVoters(5*time.Second, 1, 2, 3)
	c.commit("precious")

	c.kill(1)
	c.run(3 * time.Second)
	c.node(1).fs = older
	c.restart(1)
	for _, d := range c.nodes {
		d.isExpectedError = isResyncError
	}
	c.run(5 * time.Second)
	for _, d := range c.nodes {
		if d.err != nil || !slices.Equal(d.sm.entries, []string{"early", "precious"}) {
			t.Errorf("node %d has %q, and has stopped with: %v", d.i, d.sm.entries, d.err)
		}
	}
}

// All disks are copies. That of node 1 is the oldest, and node 3 is gone.
func TestRestoredSoleVoterElectsItsPromotedLearner(t *testing.T) {
	c := newLendingCluster(t, 2, nil)
	c.commit("early")
	older := c.node(1).fs.Clone()
	c.joinNewMachine()
	c.awaitVoters(5*time.Second, 1, 2, 3)
	c.commit("precious")

	c.killEach(1, 2, 3)
	c.node(1).fs = older
	c.restart(1)
	c.restart(2)
	c.until("a leader", 10*time.Second, func() bool { return c.leader() != nil })
	c.commit("after")
	if got := c.leader().sm.entries; !slices.Equal(got, []string{"early", "precious", "after"}) {
		t.Errorf("the cluster continues with %q", got)
	}
}

// After a power loss, the learner has a longer log than the sole voter, which must lead nevertheless.
func TestSoleVoterLeadsBesideALearnerWithALongerLog(t *testing.T) {
	c, boots := newEverySecLendingCluster(t, 2, nil)
	c.run(time.Second)
	synced := c.node(1).fs.Clone()
	c.commit("lost")
	c.kill(1)
	c.node(1).fs = synced
	boots[1]++
	c.node(2).isExpectedError = isResyncError
	c.restart(1)
	c.until("a leader", 2*time.Second, func() bool { return c.leader() != nil })
	c.commit("after")
}

// The copy is from just after the join, so only its log names the learner. The second of two voters cannot begin a term
// by itself, so one entry of the restored node would outrank its whole log.
func TestRestoredSoleVoterHearsItsLearnerBeforeItLeads(t *testing.T) {
	c := newLendingCluster(t, 1, nil)
	c.commit("early")
	first := c.node(1)
	c.join(c.addNode().i, 1)
	c.until("the learner is added", time.Second, func() bool {
		return !slices.ContainsFunc(first.n.groups.all, (*group).isSoleMember)
	})
	first.n.Peers = nil // as before the tick that stores them
	if err := first.n.store.saveIdentity(); err != nil {
		t.Fatal(err)
	}
	older := first.fs.Clone()
	first.n.Promote(c.node(2).n.NodeID, func(error) {})
	c.awaitVoters(5*time.Second, 1, 2)
	c.commit("precious")

	c.kill(1)
	c.run(time.Second)
	first.fs = older
	c.restart(1)
	c.until("a leader", 10*time.Second, func() bool { return c.leader() != nil })
	c.commit("after")
	if got := c.leader().sm.entries; !slices.Equal(got, []string{"early", "precious", "after"}) {
		t.Errorf("the cluster continues with %q", got)
	}
}

func TestSoleVoterLeadsWithoutItsLearner(t *testing.T) {
	for name, test := range map[string]struct {
		silence func(c *testCluster)
		limit   time.Duration
	}{
		"the learner is dead":   {func(c *testCluster) { c.kill(2) }, 200 * time.Millisecond},
		"the learner is frozen": {func(c *testCluster) { c.node(2).paused = true }, 2200 * time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			c := newLendingCluster(t, 2, nil)
			c.run(time.Second)
			test.silence(c)
			c.kill(1)
			c.restart(1)
			c.until("node 1 leads", test.limit, c.node(1).leadsAll)
		})
	}
}

// Three of five voters are down, so nobody can bring the restored node up to date.
func TestRestoredSoleVoterSaysWhyItDoesNotLead(t *testing.T) {
	var log bytes.Buffer
	c := newLendingCluster(t, 2, func(i int, cfg *Config) {
		if i == 1 {
			cfg.Log = slog.New(slog.NewTextHandler(&log, nil))
		}
	})
	older := c.node(1).fs.Clone()
	for range 3 {
		c.joinNewMachine()
	}
	c.awaitVoters(5*time.Second, 1, 2, 3, 4, 5)

	c.killEach(1, 3, 4, 5)
	c.node(1).fs = older
	c.restart(1)
	c.run(3 * time.Second)
	const want = "the data directory of n1:1 is older than the cluster, and lists that node as the only voter. Start all"
	// The restored node may have acknowledged writes before it heard of the other members.
	const precaution = "stop n1:1 and keep a copy of its directory"
	for _, text := range []string{want, precaution} {
		if !strings.Contains(log.String(), text) {
			t.Errorf("the log lacks %q:\n%s", text, &log)
		}
	}
}

// All nodes restart, and the disk of node 1 is a copy from before the other nodes joined. The metadata group elects its
// leader first, so node 1 learns of the other members while its data group still lists it as the only voter.
func TestRestoredSoleVoterDoesNotLeadAfterItsMetadataHasCaughtUp(t *testing.T) {
	c := newLendingCluster(t, 1, nil)
	c.commit("early")
	first := c.node(1)
	older := first.fs.Clone()
	c.joinNewMachine()
	c.joinNewMachine()
	c.awaitVoters(5*time.Second, 1, 2, 3)
	c.commit("precious")

	c.killEach(1, 2, 3)
	first.fs = older
	for _, d := range c.nodes[1:] {
		c.restart(d.i)
		d.dataGroup().election.timeoutTicks = math.MaxInt
		d.isExpectedError = isResyncError
	}
	c.run(time.Second)
	configure := c.editConfig
	c.editConfig = func(cfg *Config) { configure(cfg); cfg.Ask = c.askNow }
	c.start(first, "n1:1 n2:1 n3:1")
	c.until("node 1 knows the other members", 5*time.Second, func() bool { return len(first.n.meta.Nodes) == 3 })
	c.run(3 * time.Second)
	if first.dataGroup().isLeader() {
		t.Fatalf("node 1 leads alone\n%s", c)
	}

	c.node(2).dataGroup().election.resetTimeout()
	c.until("node 1 has every write", 5*time.Second, func() bool {
		return slices.Equal(first.sm.entries, []string{"early", "precious"})
	})
}

// A member that has joined after the copy has shown that the copy is old. The later report of a learner, which proves
// nothing, must not undo that.
func TestRestoredSoleVoterRemembersALaterMember(t *testing.T) {
	c := newLendingCluster(t, 2, nil)
	g := c.node(1).dataGroup()
	earlierRun := highWaterMark{g.term, wal.End{Term: g.term, Index: g.lastWrittenIndex() + 1}}
	const laterMember, learner = 3, 2
	g.detectRollback(laterMember, earlierRun)
	g.detectRollback(learner, earlierRun)
	if g.isLeader() || g.mayLeadAlone() {
		t.Errorf("node 1 may lead alone\n%s", c)
	}
}

// Node 1 probes its join list a second time before the other nodes have connected to it. While that round awaits its
// replies, nothing shows that the disk is an old copy.
func TestRestoredSoleVoterDoesNotLeadDuringARoundOfProbes(t *testing.T) {
	c := newLendingCluster(t, 1, nil)
	first := c.node(1)
	older := first.fs.Clone()
	c.joinNewMachine()
	c.joinNewMachine()
	c.awaitVoters(5*time.Second, 1, 2, 3)
	c.commit("precious")

	c.kill(1)
	first.fs = older
	c.dialDelay = 500 * time.Millisecond
	configure := c.editConfig
	c.editConfig = func(cfg *Config) {
		configure(cfg)
		cfg.Ask = func(addr string, q Question, body []byte, done func([]byte, error)) {
			first.posted = append(first.posted, func() { c.askNow(addr, q, body, done) })
		}
	}
	c.start(first, "n1:1 n2:1 n3:1")
	c.awaitWriteWithoutLeadingAlone(first, "precious")
}

// awaitWriteWithoutLeadingAlone waits until the restored node d has the write, and fails if d leads alone before that.
func (c *testCluster) awaitWriteWithoutLeadingAlone(d *testNode, write string) {
	c.t.Helper()
	c.until("the restored node has the write", 10*time.Second, func() bool {
		if g := d.n.groups.byID(d.n.groups.dataID()); g.isLeader() && g.isSoleVoter() {
			c.t.Fatalf("node %d leads alone\n%s", d.i, c)
		}
		return slices.Contains(d.sm.entries, write)
	})
}

// Node 1 reaches its former learner at once. That node connects back only after 1.5 s, as it does when a dial to a
// machine that was switched off must time out first.
func TestRestoredSoleVoterAwaitsTheReportOfAPeerThatItHasReached(t *testing.T) {
	c := newLendingCluster(t, 2, nil)
	first := c.node(1)
	older := first.fs.Clone()
	c.joinNewMachine()
	c.awaitVoters(5*time.Second, 1, 2, 3)
	c.commit("precious")

	c.kill(1)
	first.fs = older
	late := c.net.now + 1500*time.Millisecond
	c.net.dialsBlockedUntil = map[string]time.Duration{c.node(2).addr.Bus(): late, c.node(3).addr.Bus(): late}
	c.restart(1)
	c.awaitWriteWithoutLeadingAlone(first, "precious")
}

// Node 4 was the only voter of shard 2. The metadata leader in shard 1 sends it the admissions of the later voters
// before those voters have connected, so their replies to its probes no longer look like those of unknown members.
func TestRestoredSoleVoterAwaitsTheReportOfAMemberThatItHasProbed(t *testing.T) {
	c := newShardedCluster(t, 4, 3, 1)
	restored := c.node(4)
	older := restored.fs.Clone()
	configure := c.editConfig
	c.editConfig = func(cfg *Config) { configure(cfg); cfg.Shard = 2 }
	c.join(c.addNode().i, 1)
	c.join(c.addNode().i, 1)
	c.until("shard 2 has three voters", 20*time.Second, func() bool { return c.hasVoters(2, 4, 5, 6) })
	c.writeTo(2, "precious", 4)

	c.kill(4)
	restored.fs = older
	late := c.net.now + 500*time.Millisecond
	c.net.dialsBlockedUntil = map[string]time.Duration{c.node(5).addr.Bus(): late, c.node(6).addr.Bus(): late}
	c.editConfig = func(cfg *Config) { configure(cfg); cfg.Ask = c.askNow }
	c.start(restored, "n4:1 n5:1 n6:1")
	c.awaitWriteWithoutLeadingAlone(restored, "precious")
}

// Node 1 returns from an old disk, catches up, and later becomes the only voter. Its peers still remember how far its
// log had reached before the restore, and repeat that mark while they leave.
func TestRestoredNodeThatBecomesTheSoleVoterKeepsLeading(t *testing.T) {
	c := newLendingCluster(t, 3, nil)
	restored := c.node(1)
	older := restored.fs.Clone()
	c.commit("precious")
	c.run(time.Second)
	earlierRun := restored.dataGroup().highWaterMark()
	c.kill(1)
	restored.fs = older
	c.restart(1)
	c.until("node 1 has caught up", 10*time.Second, c.settled)
	for _, d := range c.nodes[1:] {
		restored.n.Demote(d.n.NodeID, func(error) {})
	}
	c.awaitVoters(10*time.Second, 1)

	const unlistedPeer = 9
	restored.dataGroup().detectRollback(unlistedPeer, earlierRun)
	if !restored.acknowledgesWrite() {
		t.Errorf("the only voter has stopped serving\n%s", c)
	}
}

// The sole voter has continued from an old disk, and its learner repeats the old mark after its removal.
func TestRestoredSoleVoterKeepsLeadingWhileItsLearnerLeaves(t *testing.T) {
	c := newLendingCluster(t, 2, nil)
	g := c.node(1).dataGroup()
	earlierRun := highWaterMark{g.term, wal.End{Term: g.term, Index: g.lastWrittenIndex() + 1}}
	c.beginRemoval(1, 2)
	c.until("the data group drops the learner", 5*time.Second, g.isSoleMember)

	g.detectRollback(2, earlierRun)
	if !c.node(1).acknowledgesWrite() {
		t.Errorf("the only voter has stopped serving\n%s", c)
	}
}

// An empty log lists no members, and raft refuses the responses of a node that is no member.
func TestNodeWithAnEmptyLogSkipsTheTermsOfItsEarlierRun(t *testing.T) {
	c := newLendingCluster(t, 1, nil)
	c.join(c.addNode().i, 1)
	g := c.node(2).dataGroup()
	if g.isMember() {
		t.Fatalf("the log of node 2 is not empty\n%s", c)
	}

	g.detectRollback(1, highWaterMark{term: 70})
	if g.term != 71 {
		t.Errorf("the node is in term %d after an earlier run in term 70, want 71", g.term)
	}
}
