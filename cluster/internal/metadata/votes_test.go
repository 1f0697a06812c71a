package metadata

import (
	"fmt"
	"math/bits"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/nodestatus"
)

// With three or more shards, the voters of the metadata group are spread so that the group survives the loss of any one
// shard. With two shards, the first shard has the majority.
func TestMetadataVotersAreSpreadOverShards(t *testing.T) {
	for _, test := range []struct {
		max    int
		shards []uint32 // the shard of each node, in the order of joining
		want   []uint64 // the voters of the metadata group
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
		for _, late := range []bool{false, true} { // If late is set, the nodes are upgraded only after all have joined.
			m := New(ShardVotesLevel, new(uint64))
			do := func(op Op) {
				t.Helper()
				for _, op := range []Op{op, {Kind: "level", Level: op.Level}} {
					if _, err := m.ApplyEntry(EncodeOp(op), 0); err != nil {
						t.Fatal(err)
					}
				}
			}
			level := ShardVotesLevel
			if late {
				level = ShardLevel
			}
			do(Op{Kind: "init", ClusterID: "c", MaxVoters: test.max, Groups: 1, NodeID: "1",
				Addr: nodestatus.Addr{Host: "h1", BusPort: 1}, Level: level})
			for i, shard := range test.shards[1:] {
				do(Op{Kind: "admit", NodeID: fmt.Sprint(i + 2),
					Addr:  nodestatus.Addr{Host: fmt.Sprint("h", i+2), BusPort: 1},
					Level: level, Shard: shard})
			}
			if late {
				for i := range test.shards {
					do(Op{Kind: "addr", NodeID: fmt.Sprint(i + 1),
						Addr: nodestatus.Addr{Host: fmt.Sprint("h", i+1), BusPort: 1}, Level: ShardVotesLevel})
				}
			}
			if got := m.WantedVoters(0); !slices.Equal(got, test.want) {
				t.Errorf("shards %v, %d votes at most, late %t: nodes %v vote, want %v", test.shards, test.max, late,
					got, test.want)
			}
		}
	}
}

// The result of spreadOverZones for random clusters is compared with an exhaustive search over all sets of voters.
func TestVotesAreSpreadOverZonesWheneverPossible(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		size := 3 + 2*random.IntN(2)
		var nodes []*NodeRecord
		for i := range uint64(size + random.IntN(4)) {
			nodes = append(nodes, &NodeRecord{Number: i, Shard: random.Uint32N(4), Zone: fmt.Sprint(random.IntN(3))})
		}

		var allowed, good [][]uint64
		for set := range uint(1) << len(nodes) {
			if bits.OnesCount(set) != size {
				continue
			}
			var voters []uint64
			var inShard, inZone [4]int
			for _, r := range nodes {
				if set>>r.Number&1 == 1 {
					voters = append(voters, r.Number)
					inShard[r.Shard]++
					inZone[r.Zone[0]-'0']++
				}
			}
			if slices.Max(inShard[:]) > size/2 {
				continue
			}
			allowed = append(allowed, voters)
			if slices.Max(inZone[:]) <= size/2 {
				good = append(good, voters)
			}
		}

		for _, before := range allowed {
			got := spreadOverZones(before, nodes, func(*NodeRecord) int { return size / 2 })
			slices.Sort(got)

			want := good
			if len(good) == 0 || containsVoters(good, before) {
				want = [][]uint64{before}
			}
			if !containsVoters(want, got) {
				t.Fatalf("the voters %v became %v, want one of %v", before, got, want)
			}
		}
	}
}

func containsVoters(choices [][]uint64, voters []uint64) bool {
	return slices.ContainsFunc(choices, func(choice []uint64) bool { return slices.Equal(choice, voters) })
}
