package acceptance

import (
	"fmt"
	"slices"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// The operator forces a recovery from a survivor that has missed the partitioning of database 0. The status must name
// the unavailable slots, and the remedy that it suggests must bring all keys back.
func TestStatusAdviceRepairsSurvivorThatMissedPartitioning(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	t.Run("shard 2 replies", func(t *testing.T) { missPartitioning(t, 1) })
	t.Run("shard 2 is stopped", func(t *testing.T) { missPartitioning(t, 3) })
}

// missPartitioning runs the scenario of a survivor that has missed the partitioning, with stoppedCount nodes of shard 2
// stopped during the recovery.
func missPartitioning(t *testing.T, stoppedCount int) {
	c := startShards(t)
	survivor := c.Nodes[2]
	const keys = 200
	for i := range keys {
		do(t, survivor, "SET", fmt.Sprint("key", i), "1")
	}
	statusSays(t, 0, "available", "", survivor.Addr())
	if err := survivor.Stop(); err != nil {
		t.Fatal(err)
	}

	partition := func(n *harness.Node) {
		n.WaitFor("the partitioning", func() error {
			_, err := harness.Ask(n.Addr(), "FOXTAIL", "BALANCE", "CUT")
			return err
		})
		waitMoved(t, n)
	}
	partition(c.Nodes[4])

	stopped := c.Nodes[3:][:stoppedCount]
	for _, n := range slices.Concat(c.Nodes[:2], stopped) {
		n.Kill()
	}
	recoverDir(t, 0, "--yes", "--ignore-shards", survivor.Dir)
	survivor.Launch()
	for _, n := range stopped {
		n.Launch()
	}
	statusSays(t, 2, `(?s)Slots \d+-\d+.* are on no shard.*FOXTAIL BALANCE CUT`, "", survivor.Addr())

	partition(survivor)
	survivor.WaitFor("all keys", func() error {
		v, err := harness.Ask(survivor.Addr(), "DBSIZE")
		if err == nil && v.Int != keys {
			return fmt.Errorf("there are %d keys, want %d", v.Int, keys)
		}
		return err
	})
}
