package keyspace

import (
	"bytes"
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

func (t *deadlineTree) has(it deadlineItem) bool {
	rank := t.rankAfter(it)
	return rank > 0 && t.from(rank - 1)[0] == it
}

func (n *deadlineNode) nodes() int {
	count := 1
	for i := 0; n.children != nil && i < n.n; i++ {
		count += n.children[i].node.nodes()
	}
	return count
}

// For each order of insertions and deletions, the tree must have the same items as a sorted list, and must use few
// nodes.
func TestDeadlineTreeMatchesSortedList(t *testing.T) {
	tier.Medium(t)
	const size = 12_000 // enough for three levels
	compare := func(a, b deadlineItem) int { return cmp.Or(cmp.Compare(a.ms, b.ms), cmp.Compare(a.ref, b.ref)) }
	r := rand.New(rand.NewPCG(1, 2))
	times := []func(i int) int{
		func(i int) int { return i / 100 }, func(i int) int { return 1<<40 - i }, func(int) int { return r.IntN(500) },
	}
	victims := []func(n int) int{func(int) int { return 0 }, func(n int) int { return n - 1 }, r.IntN}
	for round := range len(times) * len(victims) {
		var tree deadlineTree
		var want []deadlineItem
		for i := 0; i < 2*size || len(want) > 0; i++ {
			if i < 2*size {
				it := newDeadlineItem(int64(1+times[round%3](i)), r.Uint32(), handle(i+1))
				at, _ := slices.BinarySearchFunc(want, it, compare)
				want = slices.Insert(want, at, it)
				tree.insert(it, deadlinePath(r.Uint64())&0x3f3f3f)
			}
			if i >= size {
				at := victims[round/3](len(want))
				tree.remove(want[at], deadlinePath(r.Uint64())&0x3f3f3f)
				want = slices.Delete(want, at, at+1)
			}
			if i%1999 != 0 {
				continue
			}
			for rank, it := range want {
				if tree.from(rank)[0] != it || tree.rankAfter(it) != rank+1 {
					t.Fatalf("round %d, step %d: %v does not have rank %d", round, i, it, rank)
				}
			}
			if nodes := tree.root.nodes(); tree.n != len(want) || nodes > 4+len(want)*5/2/nodeItems {
				t.Fatalf("round %d, step %d: %d of %d items in %d nodes", round, i, tree.n, len(want), nodes)
			}
		}
	}
}

// Keys with the same expiry time and the same hash must be ordered by their bytes, and not by their handles, which
// differ between nodes (invariant K8).
func TestTiedDeadlinesAreOrderedByKey(t *testing.T) {
	s := New([4]uint64{}) // with this seed, all short keys have the same hash
	var want [][]byte
	for i := range 300 {
		want = append(want, fmt.Appendf(nil, "%d:%03d", 1+i/100, i))
	}
	for _, i := range rand.New(rand.NewPCG(3, 4)).Perm(len(want)) {
		s.Set(want[i], nil, SetOptions{DeadlineMs: int64(1 + i/100)})
		if s.Hash(want[i]) != s.Hash(want[0]) {
			t.Fatalf("%q has another hash", want[i])
		}
	}
	var chosen, walked, popped [][]byte
	for i := range want {
		ref, _ := s.RandomExpiring(uint64(i))
		chosen = append(chosen, bytes.Clone(s.At(ref).Key()))
	}
	s.EachExpiring(func(ref Ref) bool {
		walked = append(walked, bytes.Clone(s.At(ref).Key()))
		return true
	})
	s.PopDue(3, len(want), 1, func(r Record) { popped = append(popped, bytes.Clone(r.Key())) })
	for i, got := range [][][]byte{chosen, walked, popped} {
		if !slices.EqualFunc(got, want, bytes.Equal) {
			t.Errorf("way %d: %q", i, got)
		}
	}
}
