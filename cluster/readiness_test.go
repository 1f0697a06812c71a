package cluster

import (
	"slices"
	"testing"
	"time"
)

// In a rolling restart of in-memory nodes, the leader wants to stop as soon as the previous node's replacement serves.
// A brief partition delays the change of voters. If the leader stopped during that change, too few of the old voters
// would be left to complete it.
func TestShutdownWaitsForVoterChange(t *testing.T) {
	c := newTestCluster(t, 1, 3, func(c *Config) { c.InMemory = true })
	serve := func() bool {
		for _, d := range c.nodes {
			if d.live() && !d.n.MayServe() {
				return false
			}
		}
		return c.settled()
	}
	c.until("all serve", 5*time.Second, serve)
	l := c.leader()
	gone := c.node(l.i%3 + 1)
	number := gone.n.Number
	other := c.node(gone.i%3 + 1)
	c.kill(gone.i)
	l.n.PrepareStop()
	c.until("the address is free", 5*time.Second, func() bool { return !l.n.peers.byNumber[number].isUp() })
	c.join(gone.i, l.i)
	g := l.n.groups.byID(1)
	c.until("voters change", 5*time.Second, func() bool {
		gone.n.MayServe()
		return len(g.conf.GetVotersOutgoing()) > 0
	})
	c.net.partition(l.addr.Bus(), other.addr.Bus())
	for end := c.net.now + 300*time.Millisecond; c.net.now < end && !l.n.MayStop(); c.step() {
		gone.n.MayServe()
	}
	c.net.heal(l.addr.Bus(), other.addr.Bus())
	c.until("the leader may stop", 5*time.Second, func() bool { gone.n.MayServe(); return l.n.MayStop() })
	c.kill(l.i)
	c.until("the others have a leader", 5*time.Second, func() bool { return c.leader() != nil })
	o := c.leader().propose("after")
	c.until("the others take a write", 5*time.Second, func() bool { return o.appliedCount > 0 })
}

func TestAbortedShutdownRestoresReadiness(t *testing.T) {
	c := newTestCluster(t, 1, 3, nil)
	l := c.leader()
	seen := c.node(l.i%3 + 1).n.peers.byNumber[l.n.Number]
	before := seen.news.phase
	l.n.PrepareStop()
	c.until("another node knows that it stops", time.Second, func() bool { return seen.news.phase == phaseStopping })
	l.n.AbortStop()
	c.until("another node knows that it stays", time.Second, func() bool { return seen.news.phase == before })
}

// One of three voters is down, and its replacement has not joined yet. The leader must not stop, because the quorum
// would be lost.
func TestShutdownWaitsForAVoterThatIsDown(t *testing.T) {
	c := newTestCluster(t, 1, 3, nil)
	l := c.leader()
	gone := c.node(l.i%3 + 1)
	number := gone.n.Number
	c.until("all serve", 5*time.Second, func() bool { return l.n.MayServe() && gone.n.MayServe() })
	c.kill(gone.i)
	gone.fs = wipedDisk()
	c.until("the link is gone", 5*time.Second, func() bool { return !l.n.peers.isSelfOrUp(number) })
	c.dialDelay = 300 * time.Millisecond
	c.start(gone, l.addr.Client())
	l.n.PrepareStop()
	for range 1000 {
		c.step()
		if l.n.MayStop() {
			t.Fatal("the node leaves")
		}
	}
}

// All nodes stop at once, while two of them lead one group each. Neither accepts the other's group, so neither may wait
// for a leadership transfer.
func TestTwoLeadersThatStopDoNotWaitForEachOther(t *testing.T) {
	c := newTestCluster(t, 1, 3, nil)
	l := c.leader()
	other := c.node(l.i%3 + 1)
	l.n.Transfer(0, other.n.NodeID, func(error) {})
	c.until("another node leads group 0", 5*time.Second, func() bool { return other.n.groups.byID(0).isLeader() })
	other.n.PrepareStop()
	other.n.proc.stopping = true
	if other.n.LeadershipTransferred() {
		t.Fatal("it may end, though others could lead its group")
	}
	c.kill(other.i%3 + 1)
	for _, d := range []*testNode{l, other} {
		d.n.PrepareStop()
		d.n.Shutdown()
	}
	c.until("the leader of group 0 may end", 5*time.Second, other.n.LeadershipTransferred)
	c.kill(other.i)
	c.until("the leader of the data may end", 5*time.Second, l.n.LeadershipTransferred)
}

// The last node of a cluster that is stopped as a whole does not wait for the nodes that have already ended.
func TestNodesThatAllStopDoNotWait(t *testing.T) {
	c := newTestCluster(t, 1, 3, nil)
	for _, d := range c.nodes {
		d.n.PrepareStop()
		d.needsTurn = true
	}
	for _, d := range c.nodes {
		c.until("the node may stop", 200*time.Millisecond, d.n.MayStop)
		c.kill(d.i)
		c.run(100 * time.Millisecond)
	}
}

// The leader may hear that its followers stop before or after it has asked one of them to take over.
func TestNodesThatAllStopStillCommit(t *testing.T) {
	for _, hearsFirst := range []bool{true, false} {
		c := newTestCluster(t, 1, 3, nil)
		leader := c.leader()
		for _, d := range c.nodes {
			d.n.PrepareStop()
			d.needsTurn = true
		}
		if hearsFirst {
			c.run(100 * time.Millisecond)
		}
		for _, d := range c.nodes {
			d.n.Shutdown()
			d.needsTurn = true
		}

		for range 3 {
			o := leader.propose("receipt")
			c.until("the write is applied", 200*time.Millisecond, func() bool { return o.appliedCount == 1 })
			c.run(300 * time.Millisecond)
		}
	}
}

// A rolling restart stops the next node as soon as the new member serves, so the new member must be a voter by then.
func TestNewMemberServesOnlyWithItsVote(t *testing.T) {
	c := newTestCluster(t, 1, 2, nil)
	d := c.addNode()

	c.join(d.i, 1)
	c.until("the new member serves", 10*time.Second, d.n.MayServe)

	if !slices.Contains(d.n.groups.all[1].conf.GetVoters(), d.n.Number) {
		t.Error("the new member serves without its vote")
	}
	for _, g := range d.n.groups.all {
		if old := g.conf.GetVotersOutgoing(); len(old) > 0 {
			t.Errorf("the new member serves while group %d still needs the voters %v", g.id, old)
		}
	}
}

// A new member must store its peers and their keys before it serves. Storing them later would need an fsync, which
// delays clients even with appendfsync no.
func TestNewMemberRecordsItsPeersWhenItBeginsToServe(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 1, 1, func(cfg *Config) { cfg.TickMs = 2000 })
	d := c.addNode()
	c.join(d.i, 1)
	c.until("the new member serves", time.Minute, d.n.readiness.mayServe)

	d.wakeAt = c.net.now
	c.run(10 * time.Millisecond)

	if hasNewKeys := d.n.keys.update(); hasNewKeys || len(d.n.Peers) != 2 {
		t.Errorf("the new member has recorded the nodes %v, and lacks keys: %t", d.n.Peers, hasNewKeys)
	}
}
