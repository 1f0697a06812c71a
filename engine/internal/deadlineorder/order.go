// Package deadlineorder keeps the fields of a large collection in the order of (deadline, name). It is a B+-tree whose
// leaves pack a field into nine bytes and its name. The names are needed because many fields often have the same
// deadline. No result depends on the shape of the tree, which may differ between replicas.
//
// Clones share nodes until either side changes them. One goroutine may read an order while another changes its clone.
package deadlineorder

import (
	"slices"
	"sort"

	"github.com/laurocaetano/foxtail/engine/internal/room"
)

// Order is a set of fields with deadlines, which are at least 0 and below 1<<48.
type Order struct {
	root *node
	// generation rises on both sides of a Clone. A node of an earlier generation may be shared, and never changes.
	generation uint64
	nameBytes  int
}

// New returns an empty order.
func New() *Order { return &Order{root: new(node)} }

// Clone returns a copy that shares all nodes until either side changes them.
func (o *Order) Clone() *Order {
	o.generation++
	return new(*o)
}

// Len returns the number of fields.
func (o *Order) Len() int { return o.root.count }

// NameBytes returns the total length of the names.
func (o *Order) NameBytes() int { return o.nameBytes }

// Footprint estimates the heap memory from the state that all replicas share. It assumes the average spare capacity.
func (o *Order) Footprint() int {
	if n := o.Len(); o.nameBytes > inlineMax*n {
		return 150 + n*(42+room.Allocated(o.nameBytes/n))
	}
	return 150 + 12*o.Len() + o.nameBytes + o.nameBytes/8
}

// FirstDeadline returns the earliest deadline. REQUIRES: o is not empty.
func (o *Order) FirstDeadline() int64 { return o.root.deadline(0) }

// FirstName returns the field that expires first. REQUIRES: o is not empty.
func (o *Order) FirstName() []byte { return o.root.name(0) }

// CountDue returns the number of fields whose deadline is not after nowMs.
func (o *Order) CountDue(nowMs int64) (count int) {
	for n := o.root; ; {
		i := sort.Search(len(n.items), func(i int) bool { return n.deadline(i) > nowMs })
		if n.kids == nil || i == 0 {
			return count + i
		}
		for _, kid := range n.kids[:i-1] {
			count += kid.count
		}
		n = n.kids[i-1]
	}
}

// Each calls f for all fields in order. f must not change o.
func (o *Order) Each(f func(unixMs int64, name []byte)) { o.root.each(f) }

// Insert adds a field, and copies its name. REQUIRES: o does not have the field.
func (o *Order) Insert(unixMs int64, name []byte) {
	o.nameBytes += len(name)
	o.insertInto(o.mutable(&o.root), unixMs, name)
	if old := o.root; len(old.items) >= widthMax {
		o.root = &node{generation: o.generation, count: old.count, items: []uint64{old.items[0]}, kids: []*node{old}}
		o.split(o.root, 0)
	}
}

// insertInto adds a field to the subtree n, which must be mutable. Item i of an inner node repeats the first deadline
// of child i. The caller splits n if n becomes full.
func (o *Order) insertInto(n *node, unixMs int64, name []byte) {
	n.count++
	i := len(n.items)
	if i > 0 && n.isAfter(i-1, unixMs, name) { // A new deadline is usually the latest.
		i = n.upTo(unixMs, name)
	}
	if n.kids == nil {
		n.insertAt(i, unixMs, name)
		return
	}
	i = max(i-1, 0)
	kid := o.mutable(&n.kids[i])
	o.insertInto(kid, unixMs, name)
	n.items[i] = kid.items[0]
	if len(kid.items) >= widthMax {
		o.split(n, i)
	}
}

// Delete removes a field. REQUIRES: o has the field with this deadline.
func (o *Order) Delete(unixMs int64, name []byte) {
	o.nameBytes -= len(name)
	o.deleteFrom(o.mutable(&o.root), unixMs, name)
	if len(o.root.kids) == 1 {
		o.root = o.root.kids[0]
	}
}

// deleteFrom removes a field from the subtree n, which must be mutable and contain the field. Item i of an inner node
// repeats the first deadline of child i.
func (o *Order) deleteFrom(n *node, unixMs int64, name []byte) {
	n.count--
	i := 0
	if len(n.items) > 1 && !n.isAfter(1, unixMs, name) { // Expiry removes the first field.
		i = n.upTo(unixMs, name) - 1
	}
	if n.kids == nil {
		n.deleteAt(i)
		return
	}
	kid := o.mutable(&n.kids[i])
	o.deleteFrom(kid, unixMs, name)
	n.items[i] = kid.items[0]
	if len(kid.items) < widthMin {
		o.merge(n, min(i, len(n.kids)-2))
	}
}

// mutable returns the node at *place, after copying it if a clone may share it.
func (o *Order) mutable(place **node) *node {
	if n := *place; n.generation != o.generation {
		*place = o.part(n, 0, len(n.items))
	}
	return *place
}

// part returns a new node with a range of the items of n.
func (o *Order) part(n *node, from, to int) *node {
	p := &node{generation: o.generation}
	p.take(n, from, to)
	return p
}

// split cuts child i of n in half.
func (o *Order) split(n *node, i int) {
	kid, width := n.kids[i], len(n.kids[i].items)
	right := o.part(kid, width/2, width)
	n.kids[i] = o.part(kid, 0, width/2)
	n.kids, n.items = slices.Insert(n.kids, i+1, right), slices.Insert(n.items, i+1, right.items[0])
}

// merge joins the children i and i+1 of n, and cuts the result in half if it is too wide.
func (o *Order) merge(n *node, i int) {
	left, right := o.mutable(&n.kids[i]), n.kids[i+1]
	left.take(right, 0, len(right.items))
	n.kids, n.items = slices.Delete(n.kids, i+1, i+2), slices.Delete(n.items, i+1, i+2)
	if len(left.items) >= widthMax {
		o.split(n, i)
	}
}
