package cluster

import (
	"fmt"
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
