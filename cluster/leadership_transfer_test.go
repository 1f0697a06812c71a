package cluster

import (
	"errors"
	"testing"
	"time"
)

func TestTransferToAHungNodeIsNotReportedAsFailed(t *testing.T) {
	c := newTestCluster(t, 711, 3, nil)
	leader, hung := c.node(1), c.node(2)
	hung.paused = true
	var result error
	c.callAndWait(1, func(n *Node, done func()) {
		n.Transfer(1, hung.n.NodeID, func(err error) {
			result = err
			done()
		})
	})
	if !errors.Is(result, ErrNotMovedYet) || c.leader() != leader {
		t.Fatalf("the transfer has ended with %v\n%s", result, c)
	}

	hung.paused = false
	hung.needsTurn = true
	c.until("the resumed node leads", 5*time.Second, func() bool { return c.leader() == hung })
}
