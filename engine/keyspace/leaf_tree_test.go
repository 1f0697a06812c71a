package keyspace

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

func separators(walk func([]byte, func(leaf) bool), key string) (seps []string) {
	walk([]byte(key), func(l leaf) bool {
		seps = append(seps, string(l.sep()))
		return true
	})
	return seps
}

// checkLeafTree compares the tree with a sorted list of separators, which must not be empty.
func checkLeafTree(t *testing.T, tree *leafTree, want []string, randomKey func() string) {
	t.Helper()
	if got := separators(tree.ascend, ""); !slices.Equal(got, want) || string(tree.last().sep()) != want[len(want)-1] {
		t.Fatalf("the tree has %d leaves, want %d, or other ones", len(got), len(want))
	}
	if groups := len(tree.groups); groups > 2+len(want)*8/groupLeaves {
		t.Fatalf("%d leaves are in %d groups", len(want), groups)
	}
	keys, leaves := make([][]byte, queueMax), make([]leaf, queueMax)
	for i := range keys {
		keys[i] = []byte(randomKey())
	}
	tree.findAll(keys, leaves)
	for i, key := range keys {
		at, found := slices.BinarySearch(want, string(key))
		if !found {
			at = max(at-1, 0)
		}
		if alone := tree.find(key).sep(); string(alone) != want[at] || string(leaves[i].sep()) != want[at] {
			t.Fatalf("%q is found in %q alone and in %q with others, want %q", key, alone, leaves[i].sep(), want[at])
		}
		if i > 0 {
			continue
		}
		below := separators(tree.descend, string(key))
		slices.Reverse(below)
		if !slices.Equal(below, want[:at+1]) || !slices.Equal(separators(tree.ascend, string(key)), want[at:]) {
			t.Fatalf("the walks from %q visit other leaves", key)
		}
	}
}

// The tree and its shared copies hold the leaves of a sorted list, also if separators agree in their first 32 bytes or
// differ only in trailing zeros.
func TestLeafTreeMatchesSortedList(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	randomKey := func() string {
		return fmt.Sprint(strings.Repeat("k", 10*r.IntN(5)), r.IntN(150), strings.Repeat("\x00", r.IntN(3)))
	}
	const growing = 3000
	s := New(testSeed)
	var tree, shared leafTree
	var want, wantShared []string
	for step := 0; step < growing || len(want) > 0; step++ {
		if step < growing {
			sep := randomKey()
			at, found := slices.BinarySearch(want, sep)
			if old := tree.put(s.newLeaf([]byte(sep), 1)); (old != nil) != found {
				t.Fatalf("put(%q) has replaced a leaf: %v, want %v", sep, old != nil, found)
			}
			if !found {
				want = slices.Insert(want, at, sep)
			}
		} else {
			at := r.IntN(len(want))
			tree.remove(tree.find([]byte(want[at])))
			want = slices.Delete(want, at, at+1)
		}
		if step%97 == 0 && len(want) > 0 {
			checkLeafTree(t, &tree, want, randomKey)
			if step > 0 {
				checkLeafTree(t, &shared, wantShared, randomKey)
			}
			shared, wantShared = tree.share(), slices.Clone(want)
		}
	}
	if tree.last() != nil || tree.find(nil) != nil {
		t.Error("the emptied tree has a leaf")
	}
}
