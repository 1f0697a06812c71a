// Package nameindex holds the names of the elements of a vector set, by slot and in their order.
package nameindex

import (
	"bytes"
	"slices"
)

const (
	nameLeafMax  = 128 // slots of a leaf
	nameInnerMax = 64  // children of another node
)

// Index finds the slots of a vector set by name, and by their rank in the order of names. It is a copy-on-write
// B-tree whose leaves have nothing but slots. Its shape depends on its history, and does not show.
type Index struct {
	owner *cowToken
	names slotNames
	root  *nameNode
	bytes int // of all names
}

// nameNode is a leaf, with slots, or has children. Only the root may be empty.
type nameNode struct {
	owner    *cowToken
	slots    []uint32
	children []nameChild
}

type nameChild struct {
	// from is above all names of the child before, and above none of this one. That of a first child has no meaning.
	from  []byte
	node  *nameNode
	count int // of slots below it
}

// cowToken marks the parts that belong to one Index alone, which may change them in place.
type cowToken struct{ _ byte }

// New returns an empty index.
func New() Index {
	owner := new(cowToken)
	return Index{owner: owner, root: &nameNode{owner: owner}}
}

// Name returns the name of a slot, which is valid until the index changes. REQUIRES: the slot has a name.
func (x *Index) Name(slot uint32) []byte { return x.names.get(slot) }

// Bytes returns the length of all names.
func (x *Index) Bytes() int { return x.bytes }

// Walk calls yield for the slots from a rank on, until yield returns false.
func (x *Index) Walk(rank int, yield func(uint32) bool) { x.root.walk(rank, yield) }

// Clone returns a copy that shares all nodes and names until either side changes them.
func (x *Index) Clone() Index {
	x.owner = new(cowToken)
	return Index{owner: new(cowToken), names: slotNames{slices.Clone(x.names.pages)}, root: x.root, bytes: x.bytes}
}

func (n *nameNode) isLeaf() bool { return len(n.children) == 0 }

// fill returns how many slots or children a node has, and how many it may have.
func (n *nameNode) fill() (size, sizeMax int) {
	if n.isLeaf() {
		return len(n.slots), nameLeafMax
	}
	return len(n.children), nameInnerMax
}

func (n *nameNode) count() int { return len(n.slots) + countOf(n.children) }

func countOf(children []nameChild) (count int) {
	for i := range children {
		count += children[i].count
	}
	return count
}

// childOf returns the number of the child to which a name belongs.
func (n *nameNode) childOf(name []byte) int {
	i, found := slices.BinarySearchFunc(n.children[1:], name, func(c nameChild, name []byte) int {
		return bytes.Compare(c.from, name)
	})
	if found {
		i++
	}
	return i
}

// position returns how many names of a leaf are below name, and whether the next one is equal to it.
func (x *Index) position(leaf *nameNode, name []byte) (int, bool) {
	return slices.BinarySearchFunc(leaf.slots, name, func(slot uint32, name []byte) int {
		return bytes.Compare(x.names.get(slot), name)
	})
}

// Find returns the slot of a name.
func (x *Index) Find(name []byte) (slot uint32, found bool) {
	n := x.root
	for !n.isLeaf() {
		n = n.children[n.childOf(name)].node
	}
	if i, found := x.position(n, name); found {
		return n.slots[i], true
	}
	return 0, false
}

// Rank returns how many names are below name, and whether it is there itself.
func (x *Index) Rank(name []byte) (rank int, found bool) {
	n := x.root
	for !n.isLeaf() {
		i := n.childOf(name)
		rank += countOf(n.children[:i])
		n = n.children[i].node
	}
	i, found := x.position(n, name)
	return rank + i, found
}

// walk gives yield all slots but the first skip ones, until it returns false. Then walk returns false, too.
func (n *nameNode) walk(skip int, yield func(uint32) bool) bool {
	for _, slot := range n.slots[min(skip, len(n.slots)):] {
		if !yield(slot) {
			return false
		}
	}
	for i := range n.children {
		child := &n.children[i]
		if skip < child.count && !child.node.walk(skip, yield) {
			return false
		}
		skip = max(0, skip-child.count)
	}
	return true
}

// own makes *at a node that may be changed, and returns it.
func (x *Index) own(at **nameNode) *nameNode {
	if n := *at; n.owner != x.owner {
		*at = &nameNode{x.owner, slices.Clone(n.slots), slices.Clone(n.children)}
	}
	return *at
}

// Insert adds a name. REQUIRES: neither the name nor the slot is there.
func (x *Index) Insert(name []byte, slot uint32) {
	x.names.set(x.owner, slot, name)
	x.bytes += len(name)
	if right := x.insertBelow(x.own(&x.root), name, slot); right.node != nil {
		x.root = &nameNode{owner: x.owner, children: []nameChild{{node: x.root, count: x.root.count()}, right}}
	}
}

// insertBelow returns the upper half of n if it had to be split.
func (x *Index) insertBelow(n *nameNode, name []byte, slot uint32) (right nameChild) {
	if n.isLeaf() {
		i, _ := x.position(n, name)
		n.slots = slices.Insert(n.slots, i, slot)
	} else {
		i := n.childOf(name)
		child := &n.children[i]
		half := x.insertBelow(x.own(&child.node), name, slot)
		child.count += 1 - half.count
		if half.node != nil {
			n.children = slices.Insert(n.children, i+1, half)
		}
	}
	if size, sizeMax := n.fill(); size < sizeMax {
		return nameChild{}
	}
	return x.split(n)
}

func (x *Index) split(n *nameNode) (right nameChild) {
	right.node = &nameNode{owner: x.owner}
	if n.isLeaf() {
		n.slots, right.node.slots = halves(n.slots)
		right.from = separator(x.names.get(n.slots[len(n.slots)-1]), x.names.get(right.node.slots[0]))
	} else {
		n.children, right.node.children = halves(n.children)
		right.from = right.node.children[0].from
	}
	right.count = right.node.count()
	return right
}

// halves copies both halves, so that one which never grows again wastes no memory.
func halves[T any](all []T) (lower, upper []T) {
	return slices.Clone(all[:len(all)/2]), slices.Clone(all[len(all)/2:])
}

// separator returns a copy of the shortest beginning of high that is above low.
func separator(low, high []byte) []byte {
	i := 0
	for i < len(low) && low[i] == high[i] {
		i++
	}
	return bytes.Clone(high[:i+1])
}

// Remove removes a name. REQUIRES: it is there, with this slot.
func (x *Index) Remove(name []byte, slot uint32) {
	x.removeBelow(x.own(&x.root), name)
	for len(x.root.children) == 1 {
		x.root = x.root.children[0].node
	}
	x.bytes -= len(name)
	x.names.set(x.owner, slot, nil)
}

func (x *Index) removeBelow(n *nameNode, name []byte) {
	if n.isLeaf() {
		i, _ := x.position(n, name)
		n.slots = slices.Delete(n.slots, i, i+1)
		return
	}
	i := n.childOf(name)
	child := &n.children[i]
	x.removeBelow(x.own(&child.node), name)
	child.count--
	if child.count == 0 {
		n.children = slices.Delete(n.children, i, i+1)
	} else if len(n.children) > 1 {
		x.joinIfSmall(n, max(i-1, 0))
	}
}

// joinIfSmall makes one node of children i and i+1, if that is at most half full.
func (x *Index) joinIfSmall(n *nameNode, i int) {
	left, right := &n.children[i], n.children[i+1]
	leftSize, sizeMax := left.node.fill()
	if rightSize, _ := right.node.fill(); leftSize+rightSize > sizeMax/2 {
		return
	}
	joined := x.own(&left.node)
	joined.slots = append(joined.slots, right.node.slots...)
	if !joined.isLeaf() {
		joined.children = append(joined.children, right.node.children...)
		joined.children[leftSize].from = right.from
	}
	left.count += right.count
	n.children = slices.Delete(n.children, i+1, i+2)
}
