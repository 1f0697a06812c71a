package nameindex

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
)

func checkNames(t *testing.T, x *Index, want map[string]uint32) {
	t.Helper()
	names, bytes, at := slices.Sorted(maps.Keys(want)), 0, 0
	x.root.walk(0, func(slot uint32) bool {
		if name := x.names.get(slot); at == len(names) || string(name) != names[at] {
			t.Fatalf("name %d of %d is %.20q", at, len(names), name)
		}
		bytes += len(names[at])
		at++
		return true
	})
	if at != len(names) || x.root.count() != at || x.bytes != bytes {
		t.Fatalf("%d names, %d counted, want %d; %d bytes, want %d", at, x.root.count(), len(names), x.bytes, bytes)
	}
	for i := 0; i < len(names); i += 7 {
		slot, found := x.Find([]byte(names[i]))
		rank, ranked := x.Rank([]byte(names[i]))
		after, absent := x.Rank([]byte(names[i] + "\x00"))
		if !found || !ranked || absent || slot != want[names[i]] || rank != i || after != i+1 {
			t.Fatalf("name %d: slot %d, want %d; ranks %d and %d", i, slot, want[names[i]], rank, after)
		}
		x.root.walk(i, func(first uint32) bool {
			if first != slot {
				t.Fatalf("rank %d has slot %d, want %d", i, first, slot)
			}
			return false
		})
	}
}

// The index grows to three levels and shrinks until it is empty. Clones that are taken in between must keep their
// contents.
func TestNameIndexEqualsAMap(t *testing.T) {
	const size = 9000
	r := rand.New(rand.NewPCG(1, 2))
	nameOf := func(i int) string {
		switch {
		case i == 0:
			return ""
		case i%100 == 0:
			return strings.Repeat("x", nameInlineMax-5) + strings.Repeat(strconv.Itoa(i), 1+i/100%2)
		}
		return strconv.Itoa(i)
	}
	x, want := New(), map[string]uint32{}
	clone, cloneWant := x.Clone(), map[string]uint32{}
	for _, order := range [][]int{r.Perm(size), r.Perm(size)[:size/2], r.Perm(size), nil} {
		if order == nil { // Remove the remaining names in ascending order.
			for _, name := range slices.Sorted(maps.Keys(want)) {
				order = append(order, int(want[name]))
			}
		}
		for step, i := range order {
			name := nameOf(i)
			if _, has := want[name]; has {
				x.Remove([]byte(name), uint32(i))
				delete(want, name)
			} else {
				x.Insert([]byte(name), uint32(i))
				want[name] = uint32(i)
			}
			if step == len(order)*7/8 {
				checkNames(t, &clone, cloneWant)
				clone, cloneWant = x.Clone(), maps.Clone(want)
				x, clone = clone, x // Either the original or the clone may be modified next.
			}
		}
		checkNames(t, &x, want)
	}
	checkNames(t, &clone, cloneWant)
	if !x.root.isLeaf() {
		t.Error("an empty index has nodes")
	}
}
