package jsondoc

import "github.com/laurocaetano/foxtail/engine/internal/relocate"

// Relocate moves the document's memory to defragment the heap. It also writes to the nodes that d shares with its
// clones, so no other goroutine may read a clone.
func (d *Doc) Relocate(p *relocate.Pass) { d.root = d.root.relocate(p) }

func (v Value) relocate(p *relocate.Pass) Value {
	if v.t != nil {
		v.t.root = v.t.root.relocate(p, v.t.kind)
	}
	return Value{relocate.Slice(p, v.b), relocate.Pointer(p, v.t)}
}

func (n *node) relocate(p *relocate.Pass, kind Kind) *node {
	if n.kids != nil { // An inner node refers to the run of a leaf, of which only the separator needs a copy.
		size := 0
		if kind == Object {
			size = nameSize(n.run)
		}
		n.run = n.run[:size:size]
	}
	n.run = relocate.Slice(p, n.run)
	n.large = n.large.relocate(p)
	n.kids = relocate.Slice(p, n.kids)
	for i, kid := range n.kids {
		n.kids[i] = kid.relocate(p, kind)
	}
	return relocate.Pointer(p, n)
}
