package keyspace

import (
	"bytes"
	"slices"
	"sort"
)

// leafTree is a copy-on-write B+-tree of leaves in the order of their separator keys. Each deletion of a key and each
// move of a record searches this tree. A general B-tree calls a function for each comparison, whereas this tree
// compares one number for each entry. The zero value is an empty tree.
type leafTree struct {
	root *branch
	// generation counts the calls of freeze. A branch of an earlier generation may belong to a snapshot, and is
	// copied before it changes (K2).
	generation uint64
}

// branch is a node of a leafTree, and is never empty. At the lowest level, the entries are leaves. At higher levels,
// leaves[i] is the first leaf below children[i].
type branch struct {
	prefix     []byte   // the common prefix of the separators of leaves; replaced but never modified
	words      []uint64 // the eight bytes that follow prefix in each separator
	leaves     []leaf
	children   []*branch // nil at the lowest level
	generation uint64
}

const (
	branchMax       = 64 // a branch is split when it reaches this number of entries
	branchPrefixMax = 64 // limits the memory that a branch needs for very long keys
)

// freeze returns a read-only copy of the tree, which another goroutine may read while t changes.
func (t *leafTree) freeze() leafTree {
	t.generation++
	return leafTree{root: t.root}
}

// search returns the position of the last entry whose separator is not above key, or 0 if there is no such entry.
func (b *branch) search(key []byte) int {
	if !bytes.HasPrefix(key, b.prefix) {
		if bytes.Compare(key, b.prefix) < 0 {
			return 0
		}
		return len(b.words) - 1
	}
	word := wordOf(key, len(b.prefix))
	i := lastNotAbove(b.words, word)
	if b.words[i] != word {
		return i
	}
	return sort.Search(i, func(j int) bool {
		return b.words[j+1] == word && bytes.Compare(b.leaves[j+1].sep(), key) > 0
	})
}

// find returns the leaf whose range covers key, or nil if the tree is empty.
func (t *leafTree) find(key []byte) leaf {
	b := t.root
	if b == nil {
		return nil
	}
	for b.children != nil {
		b = b.children[b.search(key)]
	}
	return b.leaves[b.search(key)]
}

// last returns the leaf with the greatest keys, or nil if the tree is empty.
func (t *leafTree) last() leaf {
	b := t.root
	if b == nil {
		return nil
	}
	for b.children != nil {
		b = b.children[len(b.children)-1]
	}
	return b.leaves[len(b.leaves)-1]
}

// after returns the leaf that follows l, or nil if l is the last.
func (t *leafTree) after(l leaf) (next leaf) {
	for b := t.root; ; {
		i := b.search(l.sep())
		if i+1 < len(b.leaves) {
			next = b.leaves[i+1]
		}
		if b.children == nil {
			return next
		}
		b = b.children[i]
	}
}

// ascend calls f for the leaf that covers key and for the following leaves, until f returns false.
func (t *leafTree) ascend(key []byte, f func(leaf) bool) {
	if t.root != nil {
		t.root.walk(key, 1, f)
	}
}

// descend calls f for the leaf that covers key and for the preceding leaves, until f returns false.
func (t *leafTree) descend(key []byte, f func(leaf) bool) {
	if t.root != nil {
		t.root.walk(key, -1, f)
	}
}

func (b *branch) walk(key []byte, step int, f func(leaf) bool) bool {
	more := true
	for i := b.search(key); more && i >= 0 && i < len(b.leaves); i += step {
		if b.children == nil {
			more = f(b.leaves[i])
		} else {
			more = b.children[i].walk(key, step, f)
		}
	}
	return more
}

// put inserts l. If a leaf with the same separator exists, put replaces that leaf and returns it.
func (t *leafTree) put(l leaf) (replaced leaf) {
	if t.root == nil {
		t.root = t.newBranch([]leaf{l}, nil)
		return nil
	}
	if replaced = t.putBelow(t.writable(&t.root), l); len(t.root.leaves) == branchMax {
		t.root = t.newBranch(t.root.leaves[:1], []*branch{t.root})
		t.split(t.root, 0)
	}
	return replaced
}

func (t *leafTree) putBelow(b *branch, l leaf) (replaced leaf) {
	i := b.search(l.sep())
	if b.children != nil {
		child := t.writable(&b.children[i])
		replaced = t.putBelow(child, l)
		if b.followChild(i); len(child.leaves) == branchMax {
			t.split(b, i)
		}
		return replaced
	}
	switch order := bytes.Compare(l.sep(), b.leaves[i].sep()); {
	case order == 0:
		replaced, b.leaves[i] = b.leaves[i], l
	case order < 0:
		b.insert(i, l)
	default:
		b.insert(i+1, l)
	}
	return replaced
}

// split replaces the full child i of parent by its two halves.
func (t *leafTree) split(parent *branch, i int) {
	const half = branchMax / 2
	full := parent.children[i]
	cut := min(half, len(full.children))
	left := t.newBranch(full.leaves[:half], full.children[:cut])
	right := t.newBranch(full.leaves[half:], full.children[cut:])
	parent.children = slices.Replace(parent.children, i, i+1, left, right)
	parent.insert(i+1, right.leaves[0])
}

// remove deletes the leaf that has the separator of l. REQUIRES: the tree has such a leaf.
func (t *leafTree) remove(l leaf) {
	t.removeBelow(t.writable(&t.root), l.sep())
	for len(t.root.children) == 1 {
		t.root = t.root.children[0]
	}
	if len(t.root.leaves) == 0 {
		t.root = nil
	}
}

func (t *leafTree) removeBelow(b *branch, sep []byte) {
	i := b.search(sep)
	if b.children == nil {
		b.delete(i)
		return
	}
	child := t.writable(&b.children[i])
	if t.removeBelow(child, sep); len(child.leaves) == 0 {
		b.delete(i)
		return
	}
	b.followChild(i)
	t.merge(b, i+1)
	t.merge(b, i)
}

// merge joins the children i-1 and i of parent if both exist and together fill at most half of a branch.
func (t *leafTree) merge(parent *branch, i int) {
	if i == 0 || i == len(parent.children) {
		return
	}
	if left, right := parent.children[i-1], parent.children[i]; len(left.leaves)+len(right.leaves) <= branchMax/2 {
		leaves, children := slices.Concat(left.leaves, right.leaves), slices.Concat(left.children, right.children)
		parent.children[i-1] = t.newBranch(leaves, children)
		parent.delete(i)
	}
}

// newBranch returns a branch with copies of the given lists.
func (t *leafTree) newBranch(leaves []leaf, children []*branch) *branch {
	b := &branch{words: make([]uint64, len(leaves)), leaves: slices.Clone(leaves), generation: t.generation}
	if len(children) > 0 {
		b.children = slices.Clone(children)
	}
	b.index()
	return b
}

// writable returns the branch at place, after replacing the branch by a copy if a snapshot may read it.
func (t *leafTree) writable(place **branch) *branch {
	if b := *place; b.generation != t.generation {
		*place = &branch{
			prefix: b.prefix, generation: t.generation,
			words: slices.Clone(b.words), leaves: slices.Clone(b.leaves), children: slices.Clone(b.children),
		}
	}
	return *place
}

// index computes the prefix and the words from the separators.
func (b *branch) index() {
	first, last := b.leaves[0].sep(), b.leaves[len(b.leaves)-1].sep()
	b.prefix = bytes.Clone(first[:min(commonPrefix(first, last), branchPrefixMax)])
	for i, l := range b.leaves {
		b.words[i] = wordOf(l.sep(), len(b.prefix))
	}
}

// followChild updates entry i after its child has changed. No branch may keep a removed leaf, because the memory of
// that leaf is reused for another separator.
func (b *branch) followChild(i int) {
	if first := b.children[i].leaves[0]; !first.is(b.leaves[i]) {
		b.set(i, first)
	}
}

func (b *branch) set(i int, l leaf) {
	if b.leaves[i] = l; bytes.HasPrefix(l.sep(), b.prefix) {
		b.words[i] = wordOf(l.sep(), len(b.prefix))
	} else {
		b.index()
	}
}

func (b *branch) insert(i int, l leaf) {
	b.words, b.leaves = slices.Insert(b.words, i, 0), slices.Insert(b.leaves, i, l)
	b.set(i, l)
}

func (b *branch) delete(i int) {
	b.words, b.leaves = slices.Delete(b.words, i, i+1), slices.Delete(b.leaves, i, i+1)
	if b.children != nil {
		b.children = slices.Delete(b.children, i, i+1)
	}
}
