package cluster

import (
	"errors"
	"fmt"
	"testing"
	"time"
)

// withGrace gives the log a reserve. The files grow in the same small steps in all tiers, so that the disks
// of all nodes fill at about the same entry.
func withGrace(cfg *Config) {
	cfg.Level = unblockingLevel
	cfg.WAL.GraceBytes, cfg.WAL.ExtendBytes, cfg.WAL.ReserveBytes = 256<<10, 64<<10, 32<<10
}

// fillDisks leaves the nodes no space, and writes until the first of them has noticed that.
func (c *testCluster) fillDisks(nodes ...*testNode) {
	c.t.Helper()
	for _, d := range nodes {
		d.fs.SetQuota(d.fs.UsedBytes())
	}
	w := &nodes[0].n.writer
	c.until("the disk is full", 10*time.Second, func() bool {
		nodes[0].propose(fmt.Sprintf("%01000d", c.net.now))
		return w.refusesWrites(nodes[0].n.groups.all[1])
	})
}

func (d *testNode) proposeUnblocking() *call {
	o := &call{}
	d.n.Propose(1, &Proposal{Data: fmt.Append(nil, "verdict of ", d.i), Proposer: o, Unblocks: true})
	d.kicked = true
	return o
}

func TestUnblockingProposalPassesFullDisks(t *testing.T) {
	for _, size := range []int{1, 3} {
		c := newTestCluster(t, 811, size, withGrace)
		c.fillDisks(c.nodes...)
		c.run(2 * time.Second)
		for _, d := range c.nodes {
			write, verdict := d.propose("write"), d.proposeUnblocking()
			c.run(50 * time.Millisecond)
			if !errors.Is(write.err, ErrNoSpace) || verdict.applied != 1 {
				t.Errorf("at node %d of %d, the write has the result %+v, and the verdict %+v",
					d.i, size, write, verdict)
			}
		}
	}
}

func TestUnblockingProposalBypassesWriteThrottle(t *testing.T) {
	c := newTestCluster(t, 812, 3, withGrace)
	c.run(2 * time.Second)
	c.brakeFor(c.node(3))
	for _, d := range c.nodes[:2] {
		verdict := d.proposeUnblocking()
		c.run(20 * time.Millisecond)
		if verdict.applied != 1 || d.n.InFlight(1) != WritesHeld {
			t.Errorf("at node %d, the verdict has the result %+v, and InFlight is %d", d.i, verdict, d.n.InFlight(1))
		}
	}
}

// All disks are full, but only the leader has used up its reserve, as after a burst of large writes.
func TestUnblockingProposalPassesALeaderWithoutAReserve(t *testing.T) {
	c := newTestCluster(t, 813, 3, withGrace)
	c.fillDisks(c.nodes...)
	c.run(2 * time.Second)
	old := c.leader()
	other := c.node(1 + old.i%3)
	old.n.writer.setSpace(true, true, true)
	old.n.writer.spaceAt += time.Hour // the node does not try its disk again
	c.run(time.Second)
	verdict := other.proposeUnblocking()
	c.run(50 * time.Millisecond)
	if verdict.applied != 1 || !other.n.writer.noSpace {
		t.Errorf("the verdict has the result %+v at a node whose disk is full: %v", verdict, other.n.writer.noSpace)
	}
}
