package cluster

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"
)

// mayBeRefilled lets a node stop because it has to be filled again, as its process then does by itself.
func (d *testNode) mayBeRefilled() {
	d.expect = func(err error) bool { var e *DivergedError; return errors.As(err, &e) && e.Replaced }
}

// refill does what the process of a node does that has stopped to be filled again.
func (c *testCluster) refill(i, via int) {
	c.t.Helper()
	c.until("it stops, to be filled", 20*time.Second, func() bool { return c.node(i).err != nil })
	c.loseAll(via, i)
}

// Two survivors are recovered, each without the other. Where they meet, one of the two groups 0 rules, and the lost
// nodes that come back with their old directories follow it, too.
func TestIndependentlyRecoveredSurvivorsConverge(t *testing.T) {
	for seed := range uint64(4) {
		c := newEpochs(t, 30+seed, 3, 3)
		c.writeTo(1, "one", 1, 2, 3)
		c.writeTo(2, "two", 4, 5, 6)
		c.run(time.Second)
		for i := range c.nodes {
			c.kill(i + 1)
		}
		for _, i := range []int{3, 6} { // while all others are off
			if n, r, err := c.node(i).openSurvivor(); err != nil || !r.Meta || r.Shard == 0 || len(r.There) > 0 {
				t.Fatalf("%+v, %v", r, err)
			} else if err := errors.Join(n.Recover(), n.Close()); err != nil {
				t.Fatal(err)
			}
		}
		c.restart(3)
		if seed%2 == 0 { // they don't meet at once
			if v, err := c.wantMove(3, 3, 2); err != nil {
				t.Fatalf("%+v, %v", v, err)
			}
		}
		c.restart(6)
		c.until("one group 0 rules", 20*time.Second,
			func() bool { return c.agreesOnMeta() && len(c.node(3).n.groups.byID(0).members()) == 2 })
		c.writeTo(1, "three", 3)
		c.writeTo(2, "four", 6)
		for _, i := range []int{1, 2, 4, 5} {
			c.node(i).mayBeRefilled()
			c.restart(i)
			c.node(i).mayBeRefilled()
		}
		for _, i := range []int{1, 2, 4, 5} {
			c.refill(i, 3)
		}
		c.until("all are back", 30*time.Second, func() bool {
			return c.agreesOnMeta() && !slices.ContainsFunc(c.nodes,
				func(d *testNode) bool { return !d.n.Status().Ready })
		})
		for i, d := range c.nodes {
			want := [][]string{{"one", "three"}, {"two", "four"}}[i/3]
			if !slices.Contains(d.sm.entries, want[0]) || !slices.Contains(d.sm.entries, want[1]) {
				t.Errorf("node %d has %q", d.i, d.sm.entries)
			}
		}
	}
}

// The operator recovers a node that lacks the last writes, notices it, and recovers the better one.
func TestBetterSurvivorCanBeRecoveredAfterStaleOne(t *testing.T) {
	c := newEpochs(t, 41, 3, 3)
	c.writeTo(2, "old", 4, 5, 6)
	c.run(time.Second)
	c.kill(4)
	c.writeTo(2, "new", 5, 6)
	c.run(time.Second)
	c.kill(5)
	c.kill(6)
	if err := c.node(4).recover(); err != nil {
		t.Fatal(err)
	}
	c.restart(4)
	c.writeTo(2, "on the wrong one", 4)
	c.kill(4)
	if err := c.node(6).recover(); err != nil {
		t.Fatal(err)
	}
	c.restart(6)
	c.writeTo(2, "on the right one", 6)
	c.node(4).mayBeRefilled()
	c.restart(4)
	c.node(4).mayBeRefilled()
	c.refill(4, 1)
	c.until("it has what the other one has", 20*time.Second,
		func() bool { return slices.Contains(c.node(4).sm.entries, "on the right one") })
	if got := c.node(4).sm.entries; slices.Contains(got, "on the wrong one") || !slices.Contains(got, "new") {
		t.Errorf("%q", got)
	}
}

// In memory, the survivors go on without a restart: group 0 from one of the first shard, and the other shard from its
// own.
func TestInMemoryShardsRecoverWithoutRestart(t *testing.T) {
	c := newTestCluster(t, 51, 2, func(cfg *Config) {
		cfg.Level, cfg.InMemory = epochLevel, true
		if cfg.Announce.Host > "n2" {
			cfg.Shard = 2
		}
	})
	for range 3 {
		c.join(c.addNode().i, 1)
	}
	c.until("the shard has its voters", 20*time.Second, func() bool { return c.hasVoters(2, 3, 4, 5) })
	c.run(2 * time.Second)
	c.writeTo(1, "one", 1)
	c.writeTo(2, "two", 3, 4, 5)
	c.run(time.Second)
	if err := c.node(1).recoverInMemory(); !errors.Is(err, ErrNothingToRecover) {
		t.Fatalf("with all others: %v", err)
	}
	for i := 2; i <= 4; i++ {
		c.kill(i)
	}
	c.run(2 * time.Second)
	for _, i := range []int{1, 5} {
		if err := c.node(i).recoverInMemory(); err != nil {
			t.Fatalf("node %d: %v", i, err)
		}
		c.until("both agree on group 0", 20*time.Second, c.agreesOnMeta)
	}
	c.writeTo(1, "three", 1)
	c.writeTo(2, "four", 5)
	if got := fmt.Sprint(c.node(1).sm.entries, c.node(5).sm.entries); got != "[one three] [two four]" {
		t.Error(got)
	}
	c.loseAll(1, 3, 4)
	c.until("the shard has three voters again", 20*time.Second, func() bool {
		return len(c.node(5).n.groups.byID(2).conf.GetVoters()) == 3
	})
}
