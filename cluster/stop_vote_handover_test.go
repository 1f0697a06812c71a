package cluster

import (
	"fmt"
	"slices"
	"testing"
	"time"

	pb "go.etcd.io/raft/v3/raftpb"
)

// restartInMemory stops a node gracefully as SIGTERM does, restarts it as a new member, and waits until it serves.
func (c *testCluster) restartInMemory(i int) {
	c.t.Helper()
	d := c.node(i)
	d.n.PrepareStop()
	c.until(fmt.Sprintf("node %d may stop", i), 5*time.Second, d.n.MayStop)
	c.kill(i)
	via := i%len(c.nodes) + 1
	for c.node(via).n == nil {
		via = via%len(c.nodes) + 1
	}
	c.until("the address is free, and there is a leader", 5*time.Second, func() bool {
		return c.leader() != nil && !slices.ContainsFunc(c.nodes,
			func(o *testNode) bool { return o.n != nil && o.n.peers.isSelfOrUp(d.number) })
	})
	c.join(i, via)
	c.until(fmt.Sprintf("node %d serves", i), 10*time.Second, func() bool { return d.n.MayServe() })
	d.number = d.n.Number
}

// A graceful rolling restart of in-memory nodes must keep the cluster available and lose no write, also after an
// operator has demoted or removed nodes, and when the restarted node is the only voter.
func TestGracefulInMemoryRestartsLoseNothing(t *testing.T) {
	for _, test := range []struct {
		name            string
		nodes           int
		demoted, remove []int
		killed          int
		order           []int
	}{
		{"two nodes", 2, nil, nil, 0, []int{1, 2, 1}},
		{"one of three is demoted", 3, []int{3}, nil, 0, []int{1, 2, 3}},
		{"one of three is demoted, and restarts first", 3, []int{2}, nil, 0, []int{2, 3, 1}},
		{"two of three are demoted, one is killed", 3, []int{2, 3}, nil, 3, []int{1, 2}},
		{"two of three are demoted", 3, []int{2, 3}, nil, 0, []int{1, 2, 3, 1}},
		{"one of three is removed", 3, nil, []int{1}, 0, []int{2, 3, 2}},
		{"one of five is demoted", 5, []int{1}, nil, 0, []int{5, 4, 3, 2, 1}},
		{"three of five are demoted", 5, []int{1, 3, 5}, nil, 0, []int{1, 2, 3, 4, 5}},
		{"one of four is removed", 4, nil, []int{4}, 0, []int{1, 2, 3}},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := newTestCluster(t, 151, test.nodes, func(cfg *Config) { cfg.InMemory = true })
			for _, d := range c.nodes {
				d.number = d.n.Number
			}
			c.until("all serve", 10*time.Second, func() bool {
				return !slices.ContainsFunc(c.nodes, func(d *testNode) bool { return !d.n.MayServe() })
			})
			o := c.leader().propose("precious")
			c.until("a write", time.Second, func() bool { return o.appliedCount > 0 })
			change := func(ask func(n *Node, done func(error)), i int) {
				c.until("all have their votes", 10*time.Second, c.settled)
				done := false
				ask(c.node(i%test.nodes+1).n, func(err error) {
					done = true
					if err != nil {
						t.Errorf("node %d: %v", i, err)
					}
				})
				c.until("a change of votes", 5*time.Second, func() bool { return done })
			}
			for _, i := range test.demoted {
				change(func(n *Node, done func(error)) { n.Demote(c.node(i).n.NodeID, done) }, i)
			}
			if test.killed != 0 { // The node is killed right after its demotion.
				c.kill(test.killed)
			}
			for _, i := range test.remove {
				change(func(n *Node, done func(error)) { n.RemoveMember(c.node(i).n.NodeID, done) }, i)
				c.kill(i)
			}
			for _, i := range test.order {
				c.restartInMemory(i)
				o := c.leader().propose("after")
				c.until("a write", 2*time.Second, func() bool { return o.appliedCount > 0 })
			}
			c.until("all have their votes again", 10*time.Second, c.settled)
			for _, d := range c.nodes {
				if d.n != nil && (len(d.sm.entries) != 1+len(test.order) || d.sm.entries[0] != "precious") {
					t.Errorf("node %d has %v", d.i, d.sm.entries)
				}
			}
		})
	}
}

// A stopping node hands over its vote, and keeps serving its clients for a while after MayStop. It must not become a
// voter again during that time, because its vote would be lost when it exits.
func TestStoppingNodeIsNotPromotedAgain(t *testing.T) {
	c := newTestCluster(t, 151, 2, func(cfg *Config) { cfg.InMemory = true })
	voter, other := c.node(1).n, c.node(2).n
	c.until("both serve", 10*time.Second, func() bool { return voter.MayServe() && other.MayServe() })
	voter.PrepareStop()
	c.until("the voter may stop", 5*time.Second, voter.MayStop)
	for end := c.net.now + 3*time.Second; c.net.now < end; c.step() {
		if slices.ContainsFunc(voter.groups.all, (*group).isVoter) {
			t.Fatal("the node that stops has a vote")
		}
	}
	voter.AbortStop()
	c.until("it has its vote again, as it stays", 5*time.Second, voter.groups.byID(1).isVoter)
}

// An in-memory voter must hand over its vote even to a node with permission to stop, because the quorum would otherwise
// be lost at once. It must stay until the joint configuration has ended, which needs that vote.
func TestVoteIsHandedOverToANodeWithPermissionToStop(t *testing.T) {
	c := newLendingCluster(t, 3, func(_ int, cfg *Config) { cfg.InMemory = true })
	c.run(time.Second)
	c.awaitStopPermission(1)
	c.kill(3)
	c.run(200 * time.Millisecond)
	c.node(2).n.PrepareStop()
	c.node(2).needsTurn = true
	c.net.delayFrom = map[string]time.Duration{c.node(2).addr.Bus(): 5 * time.Millisecond}
	c.until("node 2 may stop", 3*time.Second, c.node(2).n.MayStop)
	c.kill(2)
	if !c.node(1).acknowledgesWrite() {
		t.Fatalf("the quorum has ended with node 2\n%s", c)
	}
}

// Both nodes are stopped, and the learner exits while the voter promotes it. That joint configuration can never end.
func TestVoterDoesNotWaitForAHandoverToANodeThatHasExited(t *testing.T) {
	c := newLendingCluster(t, 2, func(_ int, cfg *Config) { cfg.InMemory = true })
	voter := c.node(1)
	voter.n.PrepareStop()
	c.until("the promotion", time.Second, func() bool { return len(voter.dataGroup().conf.GetVotersOutgoing()) > 0 })
	c.kill(2)
	c.until("node 1 no longer waits", time.Second, func() bool { return !voter.n.Serving().HandsOverVote() })
}

// The leader demotes itself, and node 2 restarts before it hears that the demotion is committed.
func TestDemotedLeaderStaysUntilTheOtherVoterKnowsOfTheDemotion(t *testing.T) {
	c := newLendingCluster(t, 2, func(i int, cfg *Config) { cfg.InMemory = i == 1 })
	leader := c.node(1)
	leader.n.Promote(c.node(2).n.NodeID, func(error) {})
	c.awaitVoters(5*time.Second, 1, 2)
	c.run(time.Second)

	c.net.delayFrom = map[string]time.Duration{leader.addr.Bus(): 10 * time.Millisecond}
	leader.n.PrepareStop()
	for _, g := range leader.n.groups.all {
		g.reconciler.proposeConfChange(singleConfChange(pb.ConfChangeAddLearnerNode, 1))
	}
	leader.needsTurn = true
	c.until("the demotion", time.Second, func() bool { return !slices.ContainsFunc(leader.n.groups.all, (*group).isVoter) })
	c.kill(2)
	c.restart(2)
	c.until("node 2 is back", time.Second, func() bool {
		return c.node(2).n.peers.isSelfOrUp(1) && leader.n.peers.isSelfOrUp(2)
	})

	c.until("node 1 may stop", 5*time.Second, leader.n.MayStop)
	c.kill(1)
	c.until("node 2 leads", 5*time.Second, c.node(2).leadsAll)
}

// Both voters are stopped while the leader demotes itself. Node 2 can pass its vote on to the learner only after an
// election, for which node 2 must know that the demotion is committed.
func TestDemotedLeaderStaysForAStoppingVoterWhileALearnerKeepsRunning(t *testing.T) {
	c := newLendingCluster(t, 3, func(_ int, cfg *Config) { cfg.InMemory = true })
	leader, voter, learner := c.node(1), c.node(2), c.node(3)
	leader.n.Demote(learner.n.NodeID, func(error) {})
	c.awaitVoters(5*time.Second, 1, 2)
	c.run(time.Second)

	c.net.delayFrom = map[string]time.Duration{leader.addr.Bus(): 10 * time.Millisecond}
	for _, d := range []*testNode{leader, voter} {
		d.n.PrepareStop()
		d.needsTurn = true
	}
	for _, g := range leader.n.groups.all {
		g.reconciler.proposeConfChange(singleConfChange(pb.ConfChangeAddLearnerNode, 1))
	}
	c.until("the demotion", time.Second, func() bool { return !slices.ContainsFunc(leader.n.groups.all, (*group).isVoter) })

	c.until("node 1 may stop", 5*time.Second, leader.n.MayStop)
	c.kill(1)
	c.until("node 2 may stop", 5*time.Second, voter.n.MayStop)
	c.kill(2)
	c.until("node 3 leads", 5*time.Second, learner.leadsAll)
	if !learner.acknowledgesWrite() {
		t.Fatalf("the quorum has ended with the two voters\n%s", c)
	}
}
