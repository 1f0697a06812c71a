package cluster

import (
	"testing"
	"time"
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
