package deadlineorder

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/laurocaetano/foxtail/engine/internal/room"
)

// These limits keep the text of a leaf, with its dead bytes, within the range of an offset.
const (
	widthMin, widthMax = 24, 128 // items of a node other than the root
	inlineMax          = 128     // Longer names are kept outside the text, so that they are never copied again.
	offsetBits         = 16

	longMark, longSize = 0xFF, 3
)

// node is a leaf, or an inner node whose item i has the first deadline of kids[i].
type node struct {
	items []uint64 // deadline<<offsetBits | offset into text
	kids  []*node  // nil in a leaf
	// text has, for each name, its length in one byte and the name, or longMark and two bytes that index long.
	text       []byte
	count      int // of the fields in this node and below
	generation uint64
	dead       int // bytes of text that no item uses
	long       [][]byte
}

func (n *node) deadline(i int) int64 { return int64(n.items[i] >> offsetBits) }

// entry returns the part of a leaf's text that belongs to item i.
func (n *node) entry(i int) []byte {
	b := n.text[uint16(n.items[i]):]
	if b[0] == longMark {
		return b[:longSize]
	}
	return b[:1+b[0]]
}

// name returns the name of item i of a leaf, or the first name below child i.
func (n *node) name(i int) []byte {
	for n.kids != nil {
		n, i = n.kids[i], 0
	}
	e := n.entry(i)
	if e[0] == longMark {
		return n.long[binary.LittleEndian.Uint16(e[1:])]
	}
	return e[1:]
}

// isAfter reports whether item i comes after a field.
func (n *node) isAfter(i int, unixMs int64, name []byte) bool {
	ms := n.deadline(i)
	return ms > unixMs || ms == unixMs && bytes.Compare(n.name(i), name) > 0
}

// upTo returns the number of items that do not come after a field.
func (n *node) upTo(unixMs int64, name []byte) int {
	low, high := 0, len(n.items)
	for low < high {
		mid := int(uint(low+high) / 2)
		if ms := n.deadline(mid); ms > unixMs || ms == unixMs && n.isAfter(mid, unixMs, name) {
			high = mid
		} else {
			low = mid + 1
		}
	}
	return low
}

func (n *node) each(f func(unixMs int64, name []byte)) {
	for i := range n.items {
		if n.kids == nil {
			f(n.deadline(i), n.name(i))
		} else {
			n.kids[i].each(f)
		}
	}
}

// put copies a name into a leaf, and returns its item.
func (n *node) put(unixMs int64, name []byte) uint64 {
	item := uint64(unixMs)<<offsetBits | uint64(len(n.text))
	if len(name) > inlineMax {
		n.putLong(append([]byte(nil), name...))
	} else {
		n.text = append(append(room.Grow(n.text, 1+len(name)), byte(len(name))), name...)
	}
	return item
}

// putLong adds a long name to a leaf without copying it.
func (n *node) putLong(name []byte) {
	n.text = binary.LittleEndian.AppendUint16(append(n.text, longMark), uint16(len(n.long)))
	n.long = append(n.long, name)
}

func (n *node) insertAt(i int, unixMs int64, name []byte) {
	width := len(n.items)
	if width == cap(n.items) {
		n.items = append(make([]uint64, 0, min(width+width/2+1, widthMax)), n.items...)
	}
	n.items = n.items[:width+1]
	copy(n.items[i+1:], n.items[i:])
	n.items[i] = n.put(unixMs, name)
}

// deleteAt removes item i of a leaf, and rewrites the leaf when a third of its text is dead.
func (n *node) deleteAt(i int) {
	e := n.entry(i)
	if e[0] == longMark {
		n.long[binary.LittleEndian.Uint16(e[1:])] = nil
	}
	n.items = append(n.items[:i], n.items[i+1:]...)
	n.dead += len(e)
	if 3*n.dead > len(n.text)+room.Negligible {
		old := *n
		*n = node{generation: n.generation}
		n.take(&old, 0, len(old.items))
	}
}

// take appends a range of the items of another node of the same height. It leaves no spare room.
func (n *node) take(other *node, from, to int) {
	n.items = slices.Concat(n.items, other.items[from:to])
	if other.kids != nil {
		n.kids = slices.Concat(n.kids, other.kids[from:to])
		for _, kid := range other.kids[from:to] {
			n.count += kid.count
		}
		return
	}

	// In a leaf, each item holds the offset of its name in text. The names are copied, so the items get new offsets.
	size := 0
	for i := from; i < to; i++ {
		size += len(other.entry(i))
	}
	n.text = room.Copy(n.text, size)
	for i := from; i < to; i++ {
		n.items[n.count] = uint64(other.deadline(i))<<offsetBits | uint64(len(n.text))
		n.count++
		if e := other.entry(i); e[0] == longMark {
			n.putLong(other.name(i))
		} else {
			n.text = append(n.text, e...)
		}
	}
}
