package keyspace

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// The tree grows to three levels and shrinks to nothing. Many separators are equal in their first bytes, and a removed
// leaf is overwritten unless a frozen copy has it, as happens when its memory is reused.
func TestLeafTreeAndFrozenCopiesMatchSortedList(t *testing.T) {
	rnd := rand.New(rand.NewPCG(1, 2))
	prefixes := []string{"", "a", "a\x00\x00", "session:user:", "session:user:0000000000", strings.Repeat("z", 90)}
	randomKey := func() string {
		key := fmt.Sprint(prefixes[rnd.IntN(len(prefixes))], rnd.IntN(5000))
		return key[:len(key)-rnd.IntN(2)]
	}
	var tree, frozen leafTree
	var want, wantFrozen []string
	epoch := uint32(0)
	for step := 0; step < 12_000 || len(want) > 0; step++ {
		var removed leaf
		if growing := step < 12_000; len(want) == 0 || growing == (rnd.IntN(8) > 0) {
			sep := randomKey()
			l := make(leaf, leafStart(len(sep)))
			l.reset([]byte(sep), epoch)
			i, exists := slices.BinarySearch(want, sep)
			if removed = tree.put(l); exists != (removed != nil) {
				t.Fatalf("put of %q has replaced %q", sep, removed)
			} else if !exists {
				want = slices.Insert(want, i, sep)
			}
		} else {
			i := rnd.IntN(len(want)) * rnd.IntN(2)
			removed = tree.find([]byte(want[i]))
			tree.remove(removed)
			want = slices.Delete(want, i, i+1)
		}
		if removed != nil && removed.epoch() == epoch {
			clear(removed)
		}
		checkLeavesAround(t, tree, want, randomKey(), 2)
		if step%1000 == 0 {
			checkLeavesAround(t, frozen, wantFrozen, randomKey(), len(wantFrozen))
			frozen, wantFrozen, epoch = tree.freeze(), slices.Clone(want), epoch+1
		}
	}
}

// checkLeavesAround compares up to n leaves in each direction from key with the sorted separators in want.
func checkLeavesAround(t *testing.T, tree leafTree, want []string, key string, n int) {
	l := tree.find([]byte(key))
	if len(want) == 0 {
		if l != nil || tree.last() != nil {
			t.Fatal("an empty tree has a leaf")
		}
		return
	}
	at, exists := slices.BinarySearch(want, key)
	if !exists {
		at = max(at-1, 0)
	}
	if string(l.sep()) != want[at] || string(tree.last().sep()) != want[len(want)-1] {
		t.Fatalf("%q is in leaf %q, want %q; the last leaf is %q", key, l.sep(), want[at], tree.last().sep())
	}
	if next := tree.after(l); (next == nil) != (at+1 == len(want)) || next != nil && string(next.sep()) != want[at+1] {
		t.Fatalf("%q follows %q", next, l.sep())
	}
	var up, down []string
	tree.ascend([]byte(key), func(l leaf) bool { up = append(up, string(l.sep())); return len(up) < n })
	tree.descend([]byte(key), func(l leaf) bool { down = append(down, string(l.sep())); return len(down) < n })
	slices.Reverse(down)
	if !slices.Equal(up, want[at:min(at+n, len(want))]) || !slices.Equal(down, want[max(at+1-n, 0):at+1]) {
		t.Fatalf("the leaves around %q are %q and %q", key, down, up)
	}
}
