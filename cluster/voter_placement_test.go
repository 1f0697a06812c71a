package cluster

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

// The votes of group 0 survive the loss of any one shard if there are three. With two, the first one has the majority.
func TestVotesOfGroup0AreSpread(t *testing.T) {
	for _, test := range []struct {
		max    int
		shards []uint32 // of the nodes, in the order in which they come
		want   []uint64 // voters of group 0
	}{
		{5, []uint32{0, 0, 0}, []uint64{1, 2, 3}},
		{5, []uint32{0, 2}, []uint64{1}},
		{5, []uint32{0, 2, 2, 2}, []uint64{1}},
		{5, []uint32{0, 0, 2, 2, 2}, []uint64{1, 2, 3}},
		{5, []uint32{0, 0, 0, 2, 2, 2}, []uint64{1, 2, 3, 4, 5}},
		{3, []uint32{0, 0, 0, 2, 2, 2}, []uint64{1, 2, 4}},
		{5, []uint32{0, 0, 0, 2, 2, 2, 3, 3, 3}, []uint64{1, 2, 4, 5, 7}},
		{5, []uint32{0, 2, 2, 2, 3}, []uint64{1, 2, 5}},
		{5, []uint32{0, 2, 3, 4, 5, 5, 5}, []uint64{1, 2, 3, 4, 5}},
		{1, []uint32{0, 2, 3}, []uint64{1}},
	} {
		for _, late := range []bool{false, true} { // late: the nodes got a newer program when all were there
			m := newMeta(votesLevel, new(uint64))
			do := func(op metaOp) {
				t.Helper()
				if err := m.Apply([]Entry{{Data: encodeMetaOp(op)}, {Data: m.LevelEntry(op.Level)}}); err != nil {
					t.Fatal(err)
				}
			}
			level := votesLevel
			if late {
				level = shardLevel
			}
			do(metaOp{Kind: "init", ClusterID: "c", MaxVoters: test.max, Groups: 1, NodeID: "1",
				Addr: Addr{Host: "h1", BusPort: 1}, Level: level})
			for i, shard := range test.shards[1:] {
				do(metaOp{Kind: "admit", NodeID: fmt.Sprint(i + 2), Addr: Addr{Host: fmt.Sprint("h", i+2), BusPort: 1},
					Level: level, Shard: shard})
			}
			if late {
				for i := range test.shards {
					do(metaOp{Kind: "addr", NodeID: fmt.Sprint(i + 1),
						Addr: Addr{Host: fmt.Sprint("h", i+1), BusPort: 1}, Level: votesLevel})
				}
			}
			if got := m.wanted(0); !slices.Equal(got, test.want) {
				t.Errorf("shards %v, %d votes at most, late %t: nodes %v vote, want %v", test.shards, test.max, late,
					got, test.want)
			}
		}
	}
}

// A cluster of an older program has the votes of group 0 anywhere. When all nodes have the new one, they move, and
// writes to group 0 go on.
func TestMetadataVotersAreRelocatedAfterUpgrade(t *testing.T) {
	level := shardLevel
	c := newTestCluster(t, 11, 3, func(cfg *Config) {
		cfg.Level = level
		if cfg.Announce.Host > "n3" {
			cfg.Shard = 1 + uint32(cfg.Announce.Host[1]-'1')/3
		}
	})
	for i := 4; i <= 9; i++ {
		c.addNode()
		c.join(i, 1)
	}
	c.until("all shards have three voters", 20*time.Second,
		func() bool { return c.hasVoters(2, 4, 5, 6) && c.hasVoters(3, 7, 8, 9) })
	voters := func() []uint64 { return c.node(1).n.groups.byID(0).conf.GetVoters() }
	if got := voters(); !slices.Equal(got, []uint64{1, 2, 3, 4, 5}) {
		t.Fatalf("nodes %v vote", got)
	}
	level = votesLevel
	for i := range c.nodes {
		c.kill(i + 1)
		c.restart(i + 1)
		c.until("the node is back", 20*time.Second, func() bool { return c.node(i + 1).n.Status().Ready })
	}
	c.until("the votes are spread", 20*time.Second,
		func() bool { return slices.Equal(voters(), []uint64{1, 2, 4, 5, 7}) })
	for _, i := range []int{1, 2, 3} {
		c.kill(i)
	}
	if _, err := c.wantMove(4, 3, 2); err != nil {
		t.Errorf("without the first shard: %v", err)
	}
}
