package cluster

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

// The leader refuses writes although its own disk has room, so its serving state must not say that writes succeed.
func TestProgressReportsAQuorumWithoutRoom(t *testing.T) {
	c := newTestCluster(t, 141, 3, nil)
	leader := c.leader()
	for i, d := range []*testNode{c.node(leader.i%3 + 1), c.node((leader.i+1)%3 + 1)} {
		d.fs.SetQuota(d.fs.UsedBytes())
		c.until("the leader knows of the full disk", 10*time.Second, func() bool {
			leader.propose(fmt.Sprintf("%01000d", c.net.now))
			return !leader.n.writer.hasRoom(d.n.Number)
		})
		if p := leader.n.Serving().Progress(); p.DiskFull || p.QuorumLacksSpace != (i == 1) {
			t.Errorf("with %d full followers: %+v", i+1, p)
		}
	}
}

// The server treats a log that does not advance as a failure only while Progress reports pending work, so Pending must
// be true at every stage of a write, and false afterwards.
func TestProgressReportsPendingWrites(t *testing.T) {
	c := newStallableCluster(t, 142, 5, Always)
	c.run(time.Second)
	leader := c.leader()
	others := slices.DeleteFunc(slices.Clone(c.nodes), func(d *testNode) bool { return d == leader })
	proposer, stalled := others[0], others[1:]
	check := func(d *testNode, when string, want bool) {
		t.Helper()
		if got := d.n.Serving().Progress().Pending; got != want {
			t.Errorf("%s, Pending is %v", when, got)
		}
	}

	for _, d := range stalled {
		d.isBackgroundStalled = true
	}
	proposer.propose("write")
	check(proposer, "with an unsent proposal", true)
	check(leader, "before the proposal arrives", false)

	c.run(50 * time.Millisecond)
	check(stalled[0], "with an unwritten entry", true)
	check(leader, "with an uncommitted entry", true)

	for _, d := range stalled {
		d.endStall()
	}
	c.run(200 * time.Millisecond)
	for _, d := range c.nodes {
		check(d, "after the commit", false)
	}
}
