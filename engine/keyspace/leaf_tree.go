package keyspace

import (
	"bytes"
	"math/bits"
	"slices"
	"sort"
)

// leafTree holds the leaves of the ordered index by their separators. It has two levels: a sorted list of groups, and
// in each group a sorted list of leaves. A general B-tree is slower here, because it calls a function for each
// comparison and cannot search for several keys at once. The zero value is an empty tree.
type leafTree struct {
	firsts []leafItem // the first item of each group
	groups []leafGroup
}

type leafGroup struct {
	items    []leafItem // never empty
	isShared bool       // a snapshot may read the items, so they are copied before a change (K2)
}

// groupLeaves is the maximum number of leaves in a group. A hundred million keys then need about 5,000 groups, whose
// list a snapshot copies.
const groupLeaves = 128

// leafItem is the tree's entry for a leaf. It holds the start of the leaf's separator, so that few comparisons read
// the leaf.
type leafItem struct {
	start keyStart
	l     leaf
}

// keyStart holds the first 32 bytes of a key as big-endian numbers, padded with zeros. With only 16 bytes, keys such
// as counter:000000123456 would cause a cache miss for each compared leaf with the same prefix.
type keyStart [4]uint64

func startOf(key []byte) keyStart {
	var padded [32]byte
	copy(padded[:], key)
	return keyStart{wordOf(padded[:], 0), wordOf(padded[:], 8), wordOf(padded[:], 16), wordOf(padded[:], 24)}
}

// notAbove returns -1 if a <= b, else 0, without a branch.
func (a *keyStart) notAbove(b *keyStart) int {
	_, borrow := bits.Sub64(b[3], a[3], 0)
	_, borrow = bits.Sub64(b[2], a[2], borrow)
	_, borrow = bits.Sub64(b[1], a[1], borrow)
	_, borrow = bits.Sub64(b[0], a[0], borrow)
	return int(borrow) - 1
}

// covering returns the index of the last item whose separator is not greater than key, or 0 if there is none. start is
// the start of key.
func covering(items []leafItem, key []byte, start *keyStart) int {
	at := 0
	for n := len(items); n > 1; {
		half := n / 2
		at += half & items[at+half].start.notAbove(start)
		n -= half
	}
	return breakTie(items, at, key, start)
}

// breakTie corrects the result of a search that has compared only the starts of the separators with that of key.
func breakTie(items []leafItem, at int, key []byte, start *keyStart) int {
	if start.notAbove(&items[at].start) == 0 {
		return at
	}
	return sort.Search(at, func(i int) bool {
		next := &items[i+1]
		return next.start == *start && bytes.Compare(next.l.sep(), key) > 0
	})
}

// locate returns the group, and the position in that group, of the leaf whose range covers key. REQUIRES: the tree is
// not empty.
func (t *leafTree) locate(key []byte) (group, at int) {
	start := startOf(key)
	group = covering(t.firsts, key, &start)
	return group, covering(t.groups[group].items, key, &start)
}

// find returns the leaf whose range covers key, or nil if the tree is empty.
func (t *leafTree) find(key []byte) leaf {
	if len(t.groups) == 0 {
		return nil
	}
	group, at := t.locate(key)
	return t.groups[group].items[at].l
}

// findAll stores the result of find for each of at most queueMax keys in leaves. The searches advance in step, so that
// their cache misses overlap. REQUIRES: the tree is not empty.
func (t *leafTree) findAll(keys [][]byte, leaves []leaf) {
	var room [queueMax]struct {
		start keyStart
		items []leafItem
		at    int
	}
	searches := room[:len(keys)]
	for i, key := range keys {
		s := &searches[i]
		s.start = startOf(key)
		s.items = t.groups[covering(t.firsts, key, &s.start)].items
	}
	for step := groupLeaves / 2; step > 0; step /= 2 {
		for i := range searches {
			s := &searches[i]
			next := min(s.at+step, len(s.items)-1)
			s.at += (next - s.at) & s.items[next].start.notAbove(&s.start)
		}
	}
	for i, key := range keys {
		s := &searches[i]
		leaves[i] = s.items[breakTie(s.items, s.at, key, &s.start)].l
	}
}

// last returns the last leaf, or nil if the tree is empty.
func (t *leafTree) last() leaf {
	if len(t.groups) == 0 {
		return nil
	}
	items := t.groups[len(t.groups)-1].items
	return items[len(items)-1].l
}

// ascend calls f for the leaf whose range covers key and for the leaves after it, until f returns false.
func (t *leafTree) ascend(key []byte, f func(leaf) bool) {
	if len(t.groups) == 0 {
		return
	}
	first, at := t.locate(key)
	for _, g := range t.groups[first:] {
		for _, it := range g.items[at:] {
			if !f(it.l) {
				return
			}
		}
		at = 0
	}
}

// descend calls f for the leaf whose range covers key and for the leaves before it, until f returns false. REQUIRES:
// the tree is not empty.
func (t *leafTree) descend(key []byte, f func(leaf) bool) {
	first, at := t.locate(key)
	for group := first; group >= 0; group-- {
		items := t.groups[group].items
		if group == first {
			items = items[:at+1]
		}
		for _, it := range slices.Backward(items) {
			if !f(it.l) {
				return
			}
		}
	}
}

// share returns a read-only copy of the tree, which later changes of t do not affect.
func (t *leafTree) share() leafTree {
	for i := range t.groups {
		t.groups[i].isShared = true
	}
	return leafTree{slices.Clone(t.firsts), slices.Clone(t.groups)}
}

// writable returns the items of a group for a change, which setGroup must then store.
func (t *leafTree) writable(group int) []leafItem {
	g := t.groups[group]
	if g.isShared {
		return slices.Clone(g.items)
	}
	return g.items
}

func (t *leafTree) setGroup(group int, items []leafItem) {
	t.firsts[group] = items[0]
	t.groups[group] = leafGroup{items: items}
}

func (t *leafTree) insertGroup(group int, items []leafItem) {
	t.firsts = slices.Insert(t.firsts, group, items[0])
	t.groups = slices.Insert(t.groups, group, leafGroup{items: items})
}

func (t *leafTree) removeGroup(group int) {
	t.firsts = slices.Delete(t.firsts, group, group+1)
	t.groups = slices.Delete(t.groups, group, group+1)
}

// put inserts l. If the tree has a leaf with the same separator, put replaces that leaf and returns it.
func (t *leafTree) put(l leaf) (old leaf) {
	it := leafItem{startOf(l.sep()), l}
	if len(t.groups) == 0 {
		t.insertGroup(0, []leafItem{it})
		return nil
	}
	group, at := t.locate(l.sep())
	items := t.writable(group)
	switch bytes.Compare(l.sep(), items[at].l.sep()) {
	case 0:
		old, items[at] = items[at].l, it
	case 1:
		items = slices.Insert(items, at+1, it)
	default: // l becomes the first leaf of the tree
		items = slices.Insert(items, 0, it)
	}
	if len(items) > groupLeaves {
		t.insertGroup(group+1, slices.Clone(items[groupLeaves/2:]))
		items = slices.Clone(items[:groupLeaves/2])
	}
	t.setGroup(group, items)
	return old
}

// remove deletes a leaf of the tree. Two neighbouring groups are joined if together they are at most half full.
func (t *leafTree) remove(l leaf) {
	group, at := t.locate(l.sep())
	items := slices.Delete(t.writable(group), at, at+1)
	if len(items) == 0 {
		t.removeGroup(group)
		return
	}
	t.setGroup(group, items)
	for left := max(group-1, 0); left <= group && left+1 < len(t.groups); left++ {
		if a, b := t.groups[left].items, t.groups[left+1].items; len(a)+len(b) <= groupLeaves/2 {
			t.setGroup(left, slices.Concat(a, b))
			t.removeGroup(left + 1)
		}
	}
}
