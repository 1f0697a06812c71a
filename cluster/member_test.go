package cluster

import (
	"testing"
	"time"
)

// The voters change while leadership is being transferred, in vain: Raft can't end the change then. No
// other entry follows in the group, and it ends all the same.
func TestChangeOfVotersEnds(t *testing.T) {
	c := newTestCluster(t, 7, 3, nil)
	c.addNode()
	c.join(4, 1)
	c.until("a fourth node is there", 10*time.Second, c.settled)
	g := c.node(1).n.groups.byID(0)
	if !g.isLeader() {
		t.Fatal("node 1 does not lead group 0")
	}
	away, old := c.node(2), c.node(3)
	c.net.cut(c.node(1).addr.Bus(), away.addr.Bus())
	c.node(1).n.Demote(old.n.NodeID, func(err error) {
		if err != nil {
			t.Error(err)
		}
	})
	c.until("a change is proposed", 5*time.Second, func() bool { return g.confWait != 0 })
	g.rn.TransferLeader(away.n.Number)
	c.until("it is applied", 5*time.Second, func() bool { return len(g.conf.GetVotersOutgoing()) > 0 })
	c.run(100 * time.Millisecond)
	if len(g.conf.GetVotersOutgoing()) == 0 {
		t.Fatal("Raft has ended the change: the transfer does not hold it up")
	}
	c.until("it has ended", 5*time.Second, func() bool { return len(g.conf.GetVotersOutgoing()) == 0 })
}
