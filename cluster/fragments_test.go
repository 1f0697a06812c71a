package cluster

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"
)

func withSmallFragments(c *Config) { c.PartBytes, c.PartsWaitMs = testFragmentBytes, 4000 }

func (d *testNode) unfinishedBatches() []partialBatch { return d.n.groups.all[1].partialBatches }

// A small write that is proposed while a large batch is being replicated in fragments does not wait for that batch,
// whether the leader or a follower proposes them.
func TestSmallBatchesOvertakeLargeOnes(t *testing.T) {
	c := newTestCluster(t, 21, 3, withSmallFragments)
	value := strings.Repeat("v", 100*testFragmentBytes+7)
	for _, d := range c.nodes {
		large := d.proposeLarge(value + d.addr.Host)
		c.run(20 * time.Millisecond)
		small := d.propose("small" + d.addr.Host)
		c.until("the small one is applied", time.Second, func() bool { return small.appliedCount == 1 })
		if large.appliedCount != 0 {
			t.Errorf("node %d: the large one was applied first", d.i)
		}
		c.until("the large one is applied", 5*time.Second, func() bool { return large.appliedCount == 1 })
	}
	c.until("settled", time.Second, c.settled)
	checkLogs(t, c)
	if n := len(c.leader().sm.entries); n != 6 {
		t.Errorf("%d batches were applied, want 6", n)
	}
}

// The node that proposes a large batch dies after sending some fragments. Those fragments are replicated state, so they
// must be in snapshots and reach a joining node, until all nodes drop them at the same log entry.
func TestAllNodesDropFragmentsOfAbandonedBatch(t *testing.T) {
	c := newTestCluster(t, 22, 3, func(cfg *Config) {
		withSmallFragments(cfg)
		cfg.StateCheck = 500 * time.Millisecond
	})
	origin := c.node(1)
	if origin == c.leader() {
		origin = c.node(2)
	}
	large := origin.proposeLarge(strings.Repeat("v", 1000*testFragmentBytes))
	c.until("some fragments are everywhere", time.Second, func() bool {
		for _, d := range c.nodes {
			if len(d.unfinishedBatches()) != 1 || len(d.unfinishedBatches()[0].data) < 10*testFragmentBytes {
				return false
			}
		}
		return true
	})
	c.kill(origin.i)
	c.run(300 * time.Millisecond)
	lead := c.leader()
	taken := false
	lead.n.Snapshot(1, func(err error) { taken = err == nil })
	c.until("a snapshot", time.Second, func() bool { return taken })
	c.addNode()
	c.join(4, lead.i)
	joined := c.node(4)
	c.until("the new node has the fragments", 2*time.Second, func() bool {
		return len(joined.unfinishedBatches()) == 1
	})
	if a, b := joined.unfinishedBatches()[0], lead.unfinishedBatches()[0]; string(a.data) != string(b.data) ||
		a.totalBytes != b.totalBytes ||
		a.dueMs != b.dueMs {
		t.Errorf("the new node has %d bytes until %d, the leader %d until %d", len(a.data), a.dueMs, len(b.data),
			b.dueMs)
	}
	c.losePower(joined.i)
	c.restart(joined.i)
	if len(joined.unfinishedBatches()) != 1 {
		t.Error("the fragments are gone after a restart")
	}
	c.until("all drop them", 6*time.Second, func() bool {
		return len(lead.unfinishedBatches())+len(joined.unfinishedBatches()) == 0
	})
	checkLogs(t, c)
	if large.appliedCount != 0 || len(lead.sm.entries) != 0 {
		t.Error("a batch that lacks fragments was applied")
	}
}

// The leader's clock jumps ahead by more than the timeout for abandoned fragments. The batch whose fragments are being
// written must still be applied.
func TestLargeBatchSurvivesLeaderClockJump(t *testing.T) {
	c := newTestCluster(t, 23, 1, withSmallFragments)
	d := c.node(1)
	jump := int64(0)
	large := d.proposeLarge(strings.Repeat("v", 200*testFragmentBytes))
	for range 1000 {
		c.net.now += time.Millisecond
		if len(d.unfinishedBatches()) > 0 && len(d.unfinishedBatches()[0].data) > 50*testFragmentBytes {
			jump = 60_000
		}
		if _, err := d.n.Turn(Instant{Mono: c.net.now, UnixMs: int64(c.net.now/time.Millisecond) + jump}); err != nil {
			t.Fatal(err)
		}
	}
	if large.appliedCount != 1 || jump == 0 {
		t.Errorf("applied %d times, %v", large.appliedCount, large.err)
	}
}

// Fragments with a wrong offset, sequence number or total size must not form a batch, and the memory for unfinished
// batches must stay bounded.
func TestMalformedFragmentsAreDiscarded(t *testing.T) {
	c := newTestCluster(t, 24, 1, withSmallFragments)
	g := c.node(1).n.groups.all[1]
	join := func(origin uint64, p fragment, data string) string {
		b, _ := g.joinFragment(entryHeader{incarnation: origin, fragment: p}, []byte(data), nil)
		return string(b)
	}
	if got := join(1, fragment{5, 0, 4, false}, "ab") + join(1, fragment{5, 2, 4, false}, "cd"); got != "abcd" {
		t.Errorf("two fragments make %q", got)
	}
	for _, next := range []struct {
		fragment fragment
		data     string
	}{
		{fragment{5, 1, 4, false}, "cd"}, {fragment{5, 3, 4, false}, "d"}, {fragment{6, 2, 4, false}, "cd"},
		{fragment{5, 2, 5, false}, "cde"}, {fragment{5, 2, 4, false}, "cde"},
		{fragment{5, 0, proposalBytesMax + 1, false}, "ab"},
	} {
		join(1, fragment{5, 0, 4, false}, "ab")
		if got := join(1, next.fragment, next.data); got != "" || len(g.partialBatches) != 0 {
			t.Errorf("%+v: %q, %d unfinished", next, got, len(g.partialBatches))
		}
	}
	for origin := range uint64(5) {
		join(origin, fragment{1, 0, proposalBytesMax, false}, "a")
	}
	join(3, fragment{1, 1, proposalBytesMax, false}, "b")
	join(9, fragment{1, 0, 9, false}, "a")
	var kept []uint64
	for _, u := range g.partialBatches {
		kept = append(kept, u.origin)
	}
	if !slices.Equal(kept, []uint64{4, 3, 9}) {
		t.Errorf("the unfinished batches are of %v, want those with the newest fragments", kept)
	}
}

// Applying a very large batch blocks the leader for seconds. The followers know the batch's size from its fragments, so
// they must extend their election timeout.
func TestApplyingLargeBatchCausesNoElection(t *testing.T) {
	c := newTestCluster(t, 26, 3, func(cfg *Config) { cfg.PartBytes = 32 << 20 })
	lead := c.leader()
	term := lead.n.groups.all[1].term
	for _, d := range c.nodes {
		d.n.groups.all[1].partialBatches = []partialBatch{{origin: 1, totalBytes: 512 << 20, dueMs: 1 << 60}}
	}
	lead.paused = true
	c.run(2 * time.Second)
	lead.paused = false
	c.run(time.Second)
	if g := lead.n.groups.all[1]; !g.isLeader() || g.term != term {
		t.Errorf("the leader was given up\n%s", c)
	}
}

func withRoomForOneBatch(c *Config) {
	c.PartBytes = testFragmentBytes
	c.Spare = func() MemoryBudget { return MemoryBudget{Reserve: 100 * testFragmentBytes} }
}

func TestLargeBatchesOfSeveralNodesTakeMemoryOneAtATime(t *testing.T) {
	const size = 50 * testFragmentBytes
	c := newTestCluster(t, 24, 3, withRoomForOneBatch)
	var calls []*proposalOutcome
	for _, d := range c.nodes {
		for _, letter := range []string{"a", "b"} {
			calls = append(calls, d.proposeLarge(strings.Repeat(letter, size)+d.addr.Host))
		}
	}
	c.until("all are applied", 20*time.Second, func() bool {
		for _, d := range c.nodes {
			held := 0
			for _, u := range d.unfinishedBatches() {
				if !u.isOwn {
					held += cap(u.data)
				}
			}
			if held >= 2*size {
				t.Fatalf("node %d holds %d bytes of other nodes' batches", d.i, held)
			}
		}
		return !slices.ContainsFunc(calls, func(x *proposalOutcome) bool { return x.appliedCount != 1 })
	})
}

func TestDeadNodeBatchDoesNotBlockOtherLargeBatches(t *testing.T) {
	c := newTestCluster(t, 25, 3, withRoomForOneBatch)
	lead := c.leader()
	origin := c.node(lead.i%3 + 1)
	origin.proposeLarge(strings.Repeat("a", 1000*testFragmentBytes))
	c.until("the batch has begun", time.Second, func() bool { return len(lead.unfinishedBatches()) == 1 })
	c.kill(origin.i)
	large := lead.proposeLarge(strings.Repeat("b", 50*testFragmentBytes))
	c.until("the other batch is applied", 3*time.Second, func() bool { return large.appliedCount == 1 })
}

func TestSnapshotDropsIncompleteBatchesUnlessItIsWrittenAgain(t *testing.T) {
	for _, file := range []*viewFile{nil, {}} {
		batches := []partialBatch{{totalBytes: 100, data: []byte("fragment")}}
		state := groupSnapshot{Snapshot: metaSnapshot{}, partialBatches: batches}
		v := &view{Snapshot: state, g: &group{n: &Node{}}, file: file}
		var out strings.Builder
		if _, err := v.WriteTo(&out); err != nil || !strings.Contains(out.String(), "fragment") {
			t.Fatalf("the snapshot is %q, error %v", out.String(), err)
		}
		if isKept := batches[0].data != nil; isKept != (file != nil) {
			t.Errorf("the batch is kept: %v; the view has a virtual file: %v", isKept, file != nil)
		}
	}
}

// The leader may have received every fragment, and may still commit the batch. The follower must therefore report an
// unknown outcome, and not a failure (invariant I3 in doc.go).
func TestFullySentLargeBatchFailsWithAnUnknownOutcome(t *testing.T) {
	c := newTestCluster(t, 27, 3, withSmallFragments)
	follower := c.node(c.leader().i%3 + 1)

	c.isolate(c.net.partition, follower.i)
	large := follower.proposeLarge(strings.Repeat("v", testFragmentBytes+1))
	c.until("the batch fails", 20*time.Second, func() bool { return large.err != nil })

	if !errors.Is(large.err, ErrUncertain) {
		t.Errorf("the batch fails with %q, want ErrUncertain", large.err)
	}
}

// The time in the log entry, and not the node's clock, decides when abandoned fragments are dropped. A node that
// applies old entries thus keeps the same fragments as the nodes that applied them on time (invariant P3 in doc.go).
func TestFragmentsAreDroppedByTheTimeOfTheEntry(t *testing.T) {
	c := newTestCluster(t, 28, 1, withSmallFragments)
	g := c.node(1).n.groups.all[1]
	dueMs := g.n.proc.now.UnixMs - 100
	g.partialBatches = []partialBatch{{origin: 1, totalBytes: 100, dueMs: dueMs, hasTimedOutOnce: true}}

	g.dropAbandonedBatches(dueMs - 1)
	if len(g.partialBatches) != 1 {
		t.Fatal("an entry before the deadline drops the fragments")
	}

	g.dropAbandonedBatches(dueMs)
	if len(g.partialBatches) != 0 {
		t.Error("the entry at the deadline keeps the fragments")
	}
}
