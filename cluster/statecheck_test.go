package cluster

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

func newConsistencyCheckCluster(t *testing.T, seed uint64, size int) *testCluster {
	return newTestCluster(t, seed, size, func(cfg *Config) { cfg.StateCheck = 500 * time.Millisecond })
}

// write proposes data at the leader, and waits until every live node has applied it.
func (c *testCluster) write(data string) {
	c.t.Helper()
	o := c.leader().propose(data)
	c.until("written", 5*time.Second, func() bool { return o.appliedCount == 1 && c.settled() })
}

// writeAndAwaitCheck writes an entry, and waits until every live node has the result of a consistency check that covers
// the entry.
func (c *testCluster) writeAndAwaitCheck(writes string) {
	c.t.Helper()
	c.write(writes)
	from := c.leader().n.Status().Groups[1].Applied
	k := 0
	c.until("state compared", 10*time.Second, func() bool {
		k++
		if k%100 == 0 && c.leader() != nil {
			c.leader().propose(fmt.Sprint(writes, " ", k)) // The check runs only if the state changes.
		}
		return c.leader() != nil && !slices.ContainsFunc(c.nodes, func(d *testNode) bool {
			return d.live() && d.n.Status().Groups[1].State.Index <= from
		})
	})
}

func isDivergedError(err error) bool {
	var d *DivergedError
	return errors.As(err, &d)
}

func TestConsistencyCheckRunsOnlyAfterWrites(t *testing.T) {
	c := newConsistencyCheckCluster(t, 101, 3)
	for i := range 3 {
		c.writeAndAwaitCheck(fmt.Sprint("round ", i))
	}
	for _, d := range c.nodes {
		for _, g := range d.n.Status().Groups {
			if len(g.State.Differ) > 0 {
				t.Errorf("node %d group %d: %+v", d.i, g.Group, g.State)
			}
		}
	}
	// No consistency check runs while the state does not change.
	c.run(2 * time.Second)
	before := c.leader().n.Status().Groups[1].State.Checks
	c.run(5 * time.Second)
	if after := c.leader().n.Status().Groups[1].State.Checks; after != before {
		t.Errorf("%d comparisons of an idle state", after-before)
	}
}

// Without an fsync before each acknowledgement, two voters can hash a state, and then lose its last entries in a power
// failure. A lagging third voter reaches the same index with other entries, and its state has not diverged.
func TestHashesOfLostEntriesQuarantineNoNode(t *testing.T) {
	c := newConsistencyCheckCluster(t, 104, 3)
	c.writeAndAwaitCheck("before")
	leader := c.leader()
	lagging := c.node(leader.i%3 + 1)
	lostIndex := leader.n.groups.byID(1).applied + 5
	lostHash := stateHash{1}

	others := slices.DeleteFunc(slices.Clone(c.nodes), func(d *testNode) bool { return d == lagging })
	for _, d := range others {
		check := &d.n.groups.byID(1).stateCheck
		check.begin(lostIndex)
		check.send(lostHash[:])
	}
	c.until("the hashes arrive", time.Second, func() bool {
		check := &lagging.n.groups.byID(1).stateCheck
		return check.index == lostIndex && len(check.hashes) == 2
	})
	for _, d := range others {
		c.kill(d.i)
	}
	for _, d := range others {
		c.restart(d.i)
	}

	c.until("a leader", 10*time.Second, func() bool { return c.leader() != nil && c.settled() })
	for lagging.n.groups.byID(1).applied < lostIndex {
		c.write("after")
	}
	c.writeAndAwaitCheck("last")
	if lagging.err != nil {
		t.Errorf("the lagging voter has stopped: %v", lagging.err)
	}
}

// No node sends its hash twice, and an idle cluster starts no further check, so a node that is still hashing must keep
// the other hashes through a change of the leader.
func TestDivergenceIsFoundAcrossAChangeOfTheLeader(t *testing.T) {
	c := newConsistencyCheckCluster(t, 104, 3)
	c.writeAndAwaitCheck("before")
	c.write("more")
	leader := c.leader()
	slow := c.node(leader.i%3 + 1)
	successor := c.node(slow.i%3 + 1)
	g := slow.n.groups.byID(1)
	c.until("a check is announced", 5*time.Second, func() bool { return g.stateCheck.index == g.applied+1 })

	slow.isExpectedError = isDivergedError
	slow.sm.entries = slices.Concat([]string{"flipped"}, slow.sm.entries[1:])
	slow.isBackgroundStalled = true
	leader.propose("last")
	c.until("the other hashes arrive", time.Second, func() bool { return len(g.stateCheck.hashes) == 2 })

	term := g.term
	leader.n.Transfer(1, successor.n.NodeID, func(error) {})
	c.until("a new term", 5*time.Second, func() bool { return g.term > term })
	slow.endStall()
	c.until("the node is quarantined", 5*time.Second, func() bool { return isDivergedError(slow.err) })
}

// A node whose state differs from that of the majority stops, whether or not it is the leader, and refuses to restart
// with its directory. The other nodes keep serving.
func TestDivergedNodeIsQuarantined(t *testing.T) {
	for _, leader := range []bool{false, true} {
		c := newConsistencyCheckCluster(t, 102, 3)
		c.writeAndAwaitCheck("before")
		var bad *testNode
		for _, d := range c.nodes {
			if (d == c.leader()) == leader {
				bad = d
			}
		}
		bad.isExpectedError = isDivergedError
		number := bad.n.Number
		bad.sm.entries = slices.Clone(bad.sm.entries)
		bad.sm.entries[0] = "flipped"
		c.write("after")
		k := 0
		c.until("quarantined", 10*time.Second, func() bool {
			if l := c.leader(); l != nil && k%100 == 0 {
				l.propose(fmt.Sprint(k))
			}
			k++
			return bad.err != nil
		})
		if !isDivergedError(bad.err) || !strings.Contains(bad.err.Error(), "2 voters agree") {
			t.Fatalf("leader %v: stopped with %v", leader, bad.err)
		}
		c.until("a leader among the others", 5*time.Second, func() bool { return c.leader() != nil && c.leader() != bad })
		c.write("the others go on")
		for _, d := range c.nodes {
			if got := d.n.Status().Groups[1].State.Differ; d != bad && !slices.Equal(got, []uint64{number}) {
				t.Errorf("node %d names %v, want %d", d.i, got, number)
			}
		}

		cfg := bad.n.cfg
		c.kill(bad.i)
		if _, err := Open(cfg); !isDivergedError(err) {
			t.Errorf("the quarantined node starts again: %v", err)
		}
		cfg.StateCheck = 0 // An operator can force the start by disabling the check.
		n, err := Open(cfg)
		if err != nil {
			t.Fatal(err)
		}
		if err := n.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// If a learner differs from the only voter, the learner stops. If two voters differ, neither can be trusted: the first
// to notice stops, and the other has no quorum.
func TestDivergenceBetweenTwoVotersStopsService(t *testing.T) {
	c := newConsistencyCheckCluster(t, 103, 2) // one voter, one learner
	c.writeAndAwaitCheck("before")
	for _, d := range c.nodes {
		d.isExpectedError = isDivergedError
	}
	c.leader().sm.entries[0] = "flipped"
	learner := c.node(2)
	c.until("the learner is quarantined", 10*time.Second, func() bool {
		if learner.err == nil {
			c.node(1).propose("more")
		}
		return learner.err != nil
	})
	if c.node(1).err != nil {
		t.Errorf("the only voter stopped: %v", c.node(1).err)
	}

	c = newConsistencyCheckCluster(t, 104, 2)
	promoted := false
	c.node(1).n.Promote(c.node(2).n.NodeID, func(err error) { promoted = err == nil })
	c.until("two voters", 5*time.Second, func() bool { return promoted && c.settled() })
	c.writeAndAwaitCheck("before")
	for _, d := range c.nodes {
		d.isExpectedError = isDivergedError
	}
	c.leader().sm.entries[0] = "flipped"
	c.until("one is quarantined", 10*time.Second, func() bool {
		if l := c.leader(); l != nil {
			l.propose("more")
		}
		return c.node(1).err != nil || c.node(2).err != nil
	})
	c.run(2 * time.Second)
	if l := c.leader(); l != nil {
		t.Errorf("node %d leads", l.i)
	}
}

func TestConsistencyCheckAbortsInsteadOfHoldingWrites(t *testing.T) {
	tier.Medium(t)
	c := newTestCluster(t, 105, 3, func(cfg *Config) {
		withFullCache(true)(cfg)
		cfg.StateCheck = 500 * time.Millisecond
	})
	l := c.leader()
	g := l.n.groups.all[1]
	c.writeAndAwaitCheck("before")

	l.isBackgroundStalled = true
	c.writeAtFullSpeed(l, time.Second, func() bool { return g.stateCheck.isHashing })
	c.writeAtFullSpeed(l, time.Second, g.views.all[0].isGivenUp.Load)
	l.endStall()
	c.until("the view is released", time.Second, func() bool { return len(g.views.all) == 0 })
	if s := g.status(); len(s.BrakeTimes) > 0 || s.State.Unfinished == 0 {
		t.Errorf("writes were held for %v, and the report is %+v", s.BrakeTimes, s.State)
	}

	c.writeAndAwaitCheck("after")
	if unfinished := g.status().State.Unfinished; unfinished != 0 {
		t.Errorf("after a completed check, checks count as unfinished for %v", unfinished)
	}
}

// An in-memory follower still hashes its state when it discards its log for a snapshot. It then knows no voters, which
// is no disagreement among them.
func TestNodeWithoutALogIsNotQuarantinedByItsLastCheck(t *testing.T) {
	c := newTestCluster(t, 72, 3, func(cfg *Config) {
		cfg.SnapshotBytes, cfg.TailEntries, cfg.InMemory, cfg.StateCheck = 32<<10, 2, true, time.Minute
	})
	leader := c.leader()
	follower := c.node(1 + leader.i%3)
	other := c.node(6 - leader.i - follower.i)
	write := func() {
		o := leader.propose(fmt.Sprint(c.net.now, strings.Repeat("x", 16<<10)))
		c.until("applied", time.Second, func() bool { return o.appliedCount == 1 })
		c.run(20 * time.Millisecond)
	}
	write()

	// Both followers hash for a long time.
	follower.isBackgroundStalled, other.isBackgroundStalled = true, true
	leader.dataGroup().stateCheck.nextAt = 1
	c.run(200 * time.Millisecond)
	write()
	if !follower.dataGroup().stateCheck.isHashing {
		t.Fatal("no check has begun")
	}

	c.net.partition(leader.addr.Bus(), follower.addr.Bus())
	c.breakLink(leader, follower)
	for range 24 {
		write()
	}
	clear(c.net.partitions)
	c.until("the follower discards its log", 20*time.Second, func() bool {
		return follower.dataGroup().snapshotLoader.unloaded
	})

	other.endStall()
	c.run(20 * time.Millisecond)
	follower.endStall()
	c.until("the follower has caught up", 10*time.Second, c.settled)
	checkLogs(t, c)
}
