package cluster

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/wal"
)

// A lone node in memory overwrites its entries, but none that is still needed: by the state machine, as a fragment, by
// a backup, or by a node that joins.
func TestEntriesAreReusedOnceNobodyNeedsThem(t *testing.T) {
	c := newTestCluster(t, 33, 1, func(cfg *Config) {
		cfg.InMemory = true
		cfg.ReuseMax = 2000
		cfg.PartBytes = 300
	})
	d := c.node(1)
	c.run(time.Second)
	g := d.n.groups.all[1]
	var want []string
	write := func(n int) (reuses int) {
		for range n {
			before := len(g.direct.reused)
			want = append(want, fmt.Sprint(len(want), strings.Repeat("x", len(want)%7*len(want)%11*90)))
			o := d.propose(want[len(want)-1])
			c.until("the write is applied", time.Second, func() bool { return o.applied == 1 })
			if len(g.direct.reused) < before {
				reuses++
			}
		}
		return reuses
	}
	if reuses := write(100); reuses < 3 {
		t.Errorf("the memory was used again %d times", reuses)
	}
	for len(g.direct.reused) == 0 {
		write(1)
	}
	read, err := d.n.EntriesAfter(g.id, wal.End{}, 1<<20)
	if err != nil || len(read) == 0 {
		t.Fatalf("a backup gets %d entries: %v", len(read), err)
	}
	last := read[len(read)-1].GetData()
	asRead := bytes.Clone(last)
	write(100)
	if !bytes.Equal(last, asRead) {
		t.Errorf("an entry that a backup has was overwritten")
	}
	c.addNode()
	c.join(2, 1)
	write(20)
	c.until("both have all", 5*time.Second, c.settled)
	if !slices.Equal(d.sm.entries, want) || !slices.Equal(c.node(2).sm.entries, want) {
		t.Errorf("%d writes: the nodes have %d and %d, or others", len(want),
			len(d.sm.entries), len(c.node(2).sm.entries))
	}
}
