package cluster

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestLogNamesLeadersAndMembersByAddress(t *testing.T) {
	logs := map[string]*bytes.Buffer{}
	c := newTestCluster(t, 303, 3, withLogBuffers(logs))
	line := func(message, key string, d *testNode) string {
		return fmt.Sprintf(`msg=%q group="shard 1" %s=%s `, message, key, d.addr.Client())
	}
	c.awaitLogText(logs["n1"], time.Second, line("member added as a learner", "address", c.node(3)),
		line("member promoted to voter", "address", c.node(3)))

	old := c.leader()
	c.kill(old.i)
	for _, log := range logs {
		log.Reset()
	}
	c.until("a new leader", 10*time.Second, func() bool { return c.leader() != nil })
	for _, d := range c.nodes {
		if d != old {
			c.awaitLogText(logs[d.addr.Host], time.Second, line("leader elected", "leader", c.leader()))
		}
	}

	c.restart(old.i)
	c.until("settled", 10*time.Second, c.settled)
	if log := logs[old.addr.Host].String(); strings.Contains(log, `msg="member `) {
		t.Errorf("a restart logs old membership changes again:\n%s", log)
	}

	leader := c.leader()
	gone := c.node(leader.i%3 + 1)
	leader.n.RemoveMember(gone.n.NodeID, func(error) {})
	c.awaitLogText(logs[leader.addr.Host], 10*time.Second, line("member removed", "address", gone))
}
