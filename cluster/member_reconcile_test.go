package cluster

import (
	"errors"
	"slices"
	"testing"
	"time"
)

// A joint configuration is applied during a leadership transfer that later fails. Raft drops its own proposal to leave
// the joint configuration then. The change must still complete, although no other entry follows.
func TestVoterChangeCompletesAfterFailedLeaderTransfer(t *testing.T) {
	c := newTestCluster(t, 7, 3, nil)
	c.addNode()
	c.join(4, 1)
	c.until("a fourth node is there", 10*time.Second, c.settled)
	g := c.node(1).n.groups.byID(0)
	if !g.isLeader() {
		t.Fatal("node 1 does not lead group 0")
	}
	away, old := c.node(2), c.node(3)
	c.net.partition(c.node(1).addr.Bus(), away.addr.Bus())
	c.node(1).n.Demote(old.n.NodeID, func(err error) {
		if err != nil {
			t.Error(err)
		}
	})
	c.until("a change is proposed", 5*time.Second, func() bool { return g.reconciler.changePendingUntil != 0 })
	g.rawNode.TransferLeader(away.n.Number)
	c.until("it is applied", 5*time.Second, func() bool { return len(g.conf.GetVotersOutgoing()) > 0 })
	c.run(100 * time.Millisecond)
	if len(g.conf.GetVotersOutgoing()) == 0 {
		t.Fatal("Raft has ended the change: the transfer does not hold it up")
	}
	c.until("it has ended", 5*time.Second, func() bool { return len(g.conf.GetVotersOutgoing()) == 0 })
}

// Of three voters, one is stuck receiving a snapshot, and the other follower is to be demoted. The demotion must wait
// until the stuck voter has caught up, because every write would otherwise need that voter and stall. In an in-memory
// cluster, the stall could last forever if a long script kept the leader from taking a snapshot.
func TestDemotionWaitsForRemainingVotersToCatchUp(t *testing.T) {
	c := newTestCluster(t, 612, 3, func(cfg *Config) { cfg.SnapshotBytes, cfg.TailEntries = 8<<10, 4 })
	l := c.leader()
	behind, demoted := c.node(1+l.i%3), c.node(1+(l.i+1)%3)
	c.kill(behind.i)
	c.writeFor(3 * time.Second)
	c.restart(behind.i)
	behind.isBackgroundStalled = true
	c.until("it gets a snapshot", 5*time.Second, func() bool {
		return behind.n.groups.byID(1).snapshotReceiver.incoming != nil
	})
	hasEnded := false
	l.n.Demote(demoted.n.NodeID, func(err error) { hasEnded = err == nil })
	c.run(time.Second)
	o := l.propose("meanwhile")
	c.until("writes go on", time.Second, func() bool { return o.appliedCount == 1 })
	behind.isBackgroundStalled = false
	behind.posted = append(behind.posted, behind.stalledWork...) // Let the snapshot transfer finish.
	c.until("the vote has gone", 5*time.Second, func() bool { return hasEnded && !demoted.n.groups.byID(1).isVoter() })
}

// A voter without the log would enlarge the quorum before it can contribute to the quorum.
func TestNewMemberBeginsAsALearner(t *testing.T) {
	c := newTestCluster(t, 1, 3, nil)
	g := c.leader().n.groups.all[1]
	d := c.addNode()

	c.join(d.i, 1)
	c.until("the group has the new member", 5*time.Second, func() bool { return len(g.members()) == 4 })

	if slices.Contains(g.conf.GetVoters(), d.n.Number) {
		t.Error("the new member begins as a voter")
	}
}

func withSmallReserve(_ int, cfg *Config) {
	cfg.WAL.GraceBytes, cfg.WAL.ExtendBytes, cfg.WAL.ReserveBytes = 256<<10, 64<<10, 32<<10
}

func (c *testCluster) awaitStopPermission(i int) {
	c.t.Helper()
	c.until("the permission to stop", 5*time.Second, func() bool { return c.node(i).n.Serving().AskToStop(false) == nil })
	c.run(200 * time.Millisecond)
}

func (c *testCluster) beginRemoval(via, removed int) {
	c.node(via).n.RemoveMember(c.node(removed).n.NodeID, func(error) {})
	c.node(via).needsTurn = true
}

// Node 3 will not store the next entries. The removal of node 2 must wait for node 3, because nodes 1 and 2 are the only
// working quorum.
func TestRemovalDoesNotRelyOnAVoterThatCannotHelp(t *testing.T) {
	for name, impair := range map[string]func(c *testCluster, d *testNode) (fail, repair func()){
		"the voter may stop": func(c *testCluster, d *testNode) (fail, repair func()) {
			c.awaitStopPermission(d.i)
			return func() { c.kill(d.i) }, func() { c.restart(d.i) }
		},
		"the voter is stopping": func(c *testCluster, d *testNode) (fail, repair func()) {
			d.n.PrepareStop()
			c.until("the node may stop", time.Second, d.n.MayStop)
			d.n.Shutdown()
			return func() { c.kill(d.i) }, func() { c.restart(d.i) }
		},
		"the disk is full": func(c *testCluster, d *testNode) (fail, repair func()) {
			c.fillDisks(d)
			return func() {}, func() { d.fs.SetQuota(0) }
		},
		"the disk is stalled": func(c *testCluster, d *testNode) (fail, repair func()) {
			d.n.cfg.Inline = func(work, done func()) bool {
				d.stalledWork = append(d.stalledWork, func() { work(); done() })
				return false
			}
			c.commit("stalls the disk")
			return func() {}, func() { d.n.cfg.Inline = nil; d.endStall() }
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := newLendingCluster(t, 3, withSmallReserve)
			c.run(time.Second)
			fail, repair := impair(c, c.node(3))
			c.run(200 * time.Millisecond)
			c.beginRemoval(1, 2)
			c.run(time.Second)
			fail()
			if !c.node(1).acknowledgesWrite() {
				t.Fatalf("nodes 1 and 2 are healthy, and accept no write\n%s", c)
			}

			repair()
			c.until("the removal ends", 10*time.Second, func() bool {
				return slices.Equal(c.node(1).dataGroup().members(), []uint64{1, 3})
			})
		})
	}
}

// The leader still counts node 3 as present when the removal of node 2 begins.
func TestRemovalDoesNotRelyOnAVoterThatHasJustGoneSilent(t *testing.T) {
	c := newLendingCluster(t, 3, nil)
	c.run(time.Second)
	for _, d := range c.nodes[:2] {
		c.net.partition(d.addr.Bus(), c.node(3).addr.Bus())
	}
	c.beginRemoval(1, 2)
	c.requireVotersStay(3*time.Second, 1, 2, 3)
	if !c.node(1).acknowledgesWrite() {
		t.Fatalf("nodes 1 and 2 are healthy, and accept no write\n%s", c)
	}
}

func TestStandInKeepsItsVoteWhileTheOwnersDiskIsFull(t *testing.T) {
	c := newClusterWithSmallDisks(t)
	c.fillDisks(c.node(3))
	c.kill(3)
	c.awaitVoters(testVoteTimeout+time.Second, 1, 2, 4)
	c.restart(3)
	c.run(3 * time.Second)
	c.requireVotersStay(time.Second, 1, 2, 4)

	c.node(3).fs.SetQuota(0)
	c.awaitVoters(10*time.Second, 1, 2, 3)
}

// Node 2 has a full disk when node 3 returns with a full disk. Nodes 1 and 4 are the only quorum that can write.
func TestVoteDoesNotReturnIfThatStopsTheWrites(t *testing.T) {
	c := newClusterWithSmallDisks(t)
	c.fillDisks(c.node(3))
	c.kill(3)
	c.awaitVoters(testVoteTimeout+time.Second, 1, 2, 4)
	c.fillDisks(c.node(2))
	c.restart(3)
	c.run(3 * time.Second)
	if !c.node(1).acknowledgesWrite() {
		t.Fatalf("nodes 1 and 4 are healthy, and accept no write\n%s", c)
	}
}

// The removal of a dead voter waits for a full disk, but only until a new machine joins.
func TestDeadVoterIsReplacedBesideAFullDisk(t *testing.T) {
	c := newLendingCluster(t, 3, withSmallReserve)
	c.fillDisks(c.node(2))
	c.beginRemoval(1, 3)
	c.kill(3)
	c.run(5 * time.Second)
	c.joinNewMachine()
	c.awaitVoters(10*time.Second, 1, 2, 4)
	if !c.node(1).acknowledgesWrite() {
		t.Fatalf("nodes 1 and 4 are healthy, and accept no write\n%s", c)
	}
}

// A voter is not demoted if the remaining quorum would need a node that has just died, although Raft considers that
// node active until the next election timeout.
func TestDemotionWaitsWhileAnotherVoterIsDead(t *testing.T) {
	c := newTestCluster(t, 144, 3, nil)
	lead := c.leader()
	dead, demoted := c.node(lead.i%3+1), c.node((lead.i+1)%3+1)
	c.kill(dead.i)
	done := false
	c.run(2 * time.Millisecond)
	lead.n.Demote(demoted.n.NodeID, func(err error) { done = errors.Is(err, ErrStillVotes) })
	lead.needsTurn = true
	c.until("the demotion times out", 5*time.Second, func() bool { return done })
	c.run(time.Second)
	if voters := lead.n.groups.byID(1).conf.GetVoters(); len(voters) != 3 {
		t.Fatalf("voters %v, of which one is dead\n%s", voters, c)
	}
	c.restart(dead.i)
	c.until("the vote is taken away", 5*time.Second,
		func() bool { return len(c.leader().n.groups.byID(1).conf.GetVoters()) == 2 })
}
