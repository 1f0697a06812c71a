package search

import (
	"slices"
	"strconv"
	"testing"
)

// When most vectors are removed, the rest move to the lowest slots. The index must then equal one that never had the
// removed vectors.
func TestVectorFieldIsCompactedAfterRemovals(t *testing.T) {
	const count = 2000
	e := madeUp(count, 64, 0, 1)
	var all, kept []int
	for i := range count {
		all = append(all, i)
		if i%10 == 9 {
			kept = append(kept, i)
		}
	}
	thinned, fresh := e.index(t, "FLAT", "L2", all, 1), e.index(t, "FLAT", "L2", kept, 1)
	frozen := thinned[0].Freeze()
	before := e.nearest(t, thinned, 3)
	for _, i := range all {
		if i%10 != 9 {
			thinned[0].Remove(strconv.AppendInt(nil, int64(i), 10))
		}
	}
	if end := int(thinned[0].fields[0].vectors.slots.end); end > 2*len(kept) {
		t.Errorf("%d vectors use slots up to %d", len(kept), end)
	}
	if thinned[0].Digest() != fresh[0].Digest() || !slices.Equal(e.nearest(t, thinned, 3), e.nearest(t, fresh, 3)) {
		t.Error("the index differs from a new one")
	}
	if after := e.nearest(t, []*Index{frozen}, 3); !slices.Equal(after, before) {
		t.Errorf("a frozen copy finds %v, and has found %v", after, before)
	}
}
