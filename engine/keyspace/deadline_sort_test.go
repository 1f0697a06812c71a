package keyspace

import (
	"cmp"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
)

func TestDeadlinesSortByTimeAndReference(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	byFields := func(a, b deadlineItem) int { return cmp.Or(cmp.Compare(a.ms, b.ms), cmp.Compare(a.ref, b.ref)) }
	for _, count := range []int{0, 1, 47, 48, 20_000} {
		for _, times := range []int64{1, 3, 5000, math.MaxInt64} {
			for _, refs := range []uint64{1, 300, math.MaxUint64} {
				items := make([]deadlineItem, count)
				for i := range items {
					items[i] = deadlineItem{math.MaxInt64 - r.Int64N(times), Ref(r.Uint64N(refs))}
				}
				want := slices.SortedFunc(slices.Values(items), byFields)
				sortDeadlines(items)
				if !slices.Equal(items, want) {
					t.Errorf("%d items with %d times and %d references are out of order", count, times, refs)
				}
			}
		}
	}
}
