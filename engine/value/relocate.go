package value

import (
	"github.com/laurocaetano/foxtail/engine/internal/relocate"
	"github.com/laurocaetano/foxtail/engine/internal/room"
	"github.com/laurocaetano/foxtail/engine/keyspace"
)

// These methods move the allocations of objects for keyspace.Space.Relocate. They change nothing but addresses, so
// they ignore the tokens of copy-on-write. An allocation that they omit only keeps its span in use.

// Relocate moves the table's memory, and returns the table.
func (t *fieldTable) Relocate(p *relocate.Pass) keyspace.Object { return t.relocate(p) }

func (t *fieldTable) relocate(p *relocate.Pass) *fieldTable {
	t.flat = room.SmallOf(relocate.Slice(p, t.flat.Bytes()))
	t.dir = relocate.Slice(p, t.dir)
	for i := 0; i < len(t.dir); i += 1 << (t.depth - t.dir[i].depth) {
		t.fill(i, t.dir[i].relocate(p))
	}
	return relocate.Pointer(p, t)
}

func (s *segment) relocate(p *relocate.Pass) *segment {
	s.index = relocate.Slice(p, s.index)
	s.data = relocate.Slice(p, s.data)
	s.big = relocate.Slice(p, s.big)
	for i, e := range s.big {
		s.big[i] = bigEntry{relocate.Slice(p, e.field), relocate.Slice(p, e.value)}
	}
	return relocate.Pointer(p, s)
}

// Relocate moves the memory of the fields and of packed deadlines, and returns the value.
func (t *timedValue) Relocate(p *relocate.Pass) keyspace.Object {
	if t.table != nil {
		t.table = t.table.relocate(p)
	}
	if t.isSealed() {
		t.sealed.Relocate(p)
	} else {
		t.pack = relocate.Slice(p, t.pack)
		t.deadlines.data = relocate.Slice(p, t.deadlines.data)
		t.timedParts = relocate.Pointer(p, t.timedParts)
	}
	return relocate.Pointer(p, t)
}

// Relocate moves the list's memory, and returns the list that takes the place of l.
func (l *List) Relocate(p *relocate.Pass) keyspace.Object {
	l.spine = relocate.Slice(p, l.spine)
	for i, b := range l.blocks() {
		b.buf = relocate.Slice(p, b.buf)
		l.spine[l.first+i] = relocate.Pointer(p, b)
	}
	return relocate.Pointer(p, l)
}

// Relocate moves the sorted set's memory, and returns the sorted set.
func (z *bigZset) Relocate(p *relocate.Pass) keyspace.Object {
	z.order.root = z.relocateNode(p, z.order.root)
	z.index.Relocate(p)
	return relocate.Pointer(p, z)
}

func (z *bigZset) relocateNode(p *relocate.Pass, n *scoreNode) *scoreNode {
	n.items = relocate.Slice(p, n.items)
	for i := range n.items {
		if x := &n.items[i]; p.Moves(x.Member) {
			x.Member = relocate.String(p, x.Member)
			z.index.Share(z.find(x.Bytes()).at, x.Member)
		}
	}
	n.kids = relocate.Slice(p, n.kids)
	n.first = relocate.Slice(p, n.first)
	for i, kid := range n.kids {
		n.kids[i] = z.relocateNode(p, kid)
		n.first[i].Member = relocate.String(p, n.first[i].Member)
	}
	return relocate.Pointer(p, n)
}

// Relocate moves the memory of the entries, and returns the stream that takes the place of s.
func (s *Stream) Relocate(p *relocate.Pass) keyspace.Object {
	for i := range s.Nodes.Len() {
		x, _ := s.Nodes.GetAt(i)
		x.node.buf = relocate.Slice(p, x.node.buf)
		if moved := relocate.Pointer(p, x.node); moved != x.node {
			s.Nodes.Set(streamNodeItem{x.ID, moved})
		}
	}
	return relocate.Pointer(p, s)
}

// Relocate moves the document's memory, and returns the object that takes the place of j.
func (j *LargeJSON) Relocate(p *relocate.Pass) keyspace.Object {
	j.Doc.Relocate(p)
	return relocate.Pointer(p, j)
}
