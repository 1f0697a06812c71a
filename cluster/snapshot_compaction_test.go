package cluster

import (
	"testing"
	"time"
)

// awaitSnapshot takes a snapshot of group 1.
func (d *testNode) awaitSnapshot() {
	d.c.t.Helper()
	isDone := false
	d.n.Snapshot(1, func(err error) {
		isDone = true
		if err != nil {
			d.c.t.Errorf("the snapshot fails: %v", err)
		}
	})

	d.needsTurn = true
	d.c.until("the snapshot", time.Second, func() bool { return isDone })
}

func TestInMemoryLogKeepsTheEntriesBehindASnapshot(t *testing.T) {
	c := newTestCluster(t, 1, 3, func(cfg *Config) { cfg.InMemory = true })
	leader := c.leader()
	c.writeTo(1, "in the snapshot", leader.i)

	c.net.delay = 30 * time.Millisecond
	uncommitted := leader.propose("behind the snapshot")
	c.run(10 * time.Millisecond)
	leader.awaitSnapshot()

	if g := leader.n.Status().Groups[1]; g.First > g.Applied+1 {
		t.Fatalf("the log is cut up to entry %d, beyond the applied entry %d", g.First-1, g.Applied)
	}
	c.until("the write is applied", time.Second, func() bool { return uncommitted.appliedCount == 1 })
}
