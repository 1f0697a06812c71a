package cluster

import (
	"slices"
	"strings"
	"testing"
	"time"
)

func withRoomForOneBatch(c *Config) {
	c.PartBytes = fragmentBytesTest
	c.Spare = func() MemoryBudget { return MemoryBudget{Reserve: 100 * fragmentBytesTest} }
}

func TestLargeBatchesOfSeveralNodesTakeMemoryOneAtATime(t *testing.T) {
	const size = 50 * fragmentBytesTest
	c := newTestCluster(t, 24, 3, withRoomForOneBatch)
	var calls []*call
	for _, d := range c.nodes {
		for _, letter := range []string{"a", "b"} {
			calls = append(calls, d.proposeLarge(strings.Repeat(letter, size)+d.addr.Host))
		}
	}
	c.until("all are applied", 20*time.Second, func() bool {
		for _, d := range c.nodes {
			held := 0
			for _, u := range d.unfinished() {
				if !u.isOwn {
					held += cap(u.data)
				}
			}
			if held >= 2*size {
				t.Fatalf("node %d holds %d bytes of other nodes' batches", d.i, held)
			}
		}
		return !slices.ContainsFunc(calls, func(x *call) bool { return x.applied != 1 })
	})
}

func TestDeadNodeBatchDoesNotBlockOtherLargeBatches(t *testing.T) {
	c := newTestCluster(t, 25, 3, withRoomForOneBatch)
	lead := c.leader()
	origin := c.node(lead.i%3 + 1)
	origin.proposeLarge(strings.Repeat("a", 1000*fragmentBytesTest))
	c.until("the batch has begun", time.Second, func() bool { return len(lead.unfinished()) == 1 })
	c.kill(origin.i)
	large := lead.proposeLarge(strings.Repeat("b", 50*fragmentBytesTest))
	c.until("the other batch is applied", 3*time.Second, func() bool { return large.applied == 1 })
}

func TestSnapshotDropsIncompleteBatchesUnlessItIsWrittenAgain(t *testing.T) {
	for _, file := range []*viewFile{nil, {}} {
		batches := []partialBatch{{total: 100, data: []byte("fragment")}}
		v := &view{Snapshot: groupSnapshot{Snapshot: metaSnapshot{}, unfinished: batches}, file: file}
		var out strings.Builder
		if _, err := v.WriteTo(&out); err != nil || !strings.Contains(out.String(), "fragment") {
			t.Fatalf("the snapshot is %q, error %v", out.String(), err)
		}
		if isKept := batches[0].data != nil; isKept != (file != nil) {
			t.Errorf("the batch is kept: %v; the view has a virtual file: %v", isKept, file != nil)
		}
	}
}
