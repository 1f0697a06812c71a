package jsondoc

import (
	"bytes"
	"encoding/binary"
	"slices"
)

// packedMax is the content size in bytes above which a container is stored as a B-tree. Only tests change it.
var packedMax = 4096

// kidsMax is the most children of a node. Only tests change it.
var kidsMax = 16

// runMax is the size from which a leaf is split, and from which an entry has a leaf of its own.
func runMax() int { return packedMax / 4 }

// token identifies the Doc that owns a tree or node, and so may modify it in place. A nil token means that no Doc owns
// it.
type token struct{ _ byte }

// tree is a large array or object, stored as a copy-on-write B-tree.
type tree struct {
	owner  *token
	root   *node // never a leaf
	kind   Kind
	serial int // the insertion sequence number for the next member
}

// node is an inner node or a leaf of a tree. A leaf holds either several packed entries, or one large entry whose
// value is stored separately.
type node struct {
	count int // entries below it
	size  int // the bytes of those entries' packed names and values
	kids  []*node

	// run holds the packed entries of a leaf: values for an array, and (name, varint serial number, value) for an
	// object. In an inner node of an object, run starts with the separator key, which is greater than all names in
	// earlier nodes and not greater than any name in this node.
	run   []byte
	large Value
	owner *token
}

// entry is an element, which has no name, or a member.
type entry struct {
	name   []byte
	serial int
	value  Value
}

func (e entry) size() int { return len(e.name) + e.value.Size() }

func (e entry) isLarge() bool { return e.size() > runMax() }

func (e entry) appendHead(dst []byte) []byte {
	if e.name == nil {
		return dst
	}
	return binary.AppendUvarint(append(dst, e.name...), uint64(e.serial))
}

// entryAt returns the entry of a leaf that begins at an offset, and where it ends.
func (n *node) entryAt(at int, isMember bool) (e entry, end int) {
	if isMember {
		e.name = n.run[at : at+nameSize(n.run[at:])]
		serial, width := binary.Uvarint(n.run[at+len(e.name):])
		e.serial, at = int(serial), at+len(e.name)+width
	}
	if e.value = n.large; !e.value.exists() {
		e.value.b = n.run[at : at+valueSize(n.run[at:])]
		at += len(e.value.b)
	}
	return e, at
}

// route returns the index of the child of inner node n in which the entry for s belongs, and s adjusted to be relative
// to that child.
func (n *node) route(s step) (int, step) {
	if s.name == nil {
		// A step without a name is an index into an array.
		i := 0
		for ; i < len(n.kids)-1 && s.index >= n.kids[i].count; i++ {
			s.index -= n.kids[i].count
		}
		return i, s
	}

	// In an object, each child's run begins with a lower bound of its names. Find the last bound not above s.name.
	low, high := 0, len(n.kids)-1
	for low < high {
		mid := (low + high + 1) / 2
		if run := n.kids[mid].run; bytes.Compare(run[:nameSize(run)], s.name) <= 0 {
			low = mid
		} else {
			high = mid - 1
		}
	}
	return low, s
}

// seek returns the offset in leaf n of the entry that s selects, or its insertion offset if it is missing. For a leaf
// with one large entry, the insertion offset is 0 for before that entry and 1 for after it.
func (n *node) seek(s step) (at int, found bool) {
	if n.large.exists() {
		order := min(s.index, 1)
		if s.name != nil {
			order = bytes.Compare(s.name, n.run[:nameSize(n.run)])
		}
		return max(order, 0), order == 0
	}

	if s.name == nil {
		if s.index >= n.count {
			return len(n.run), false
		}
		return skipElements(n.run, s.index), true
	}

	for run := n.run; at < len(run); {
		end := at + nameSize(run[at:])
		if run[at] >= s.name[0] {
			if order := bytes.Compare(run[at:end], s.name); order >= 0 {
				return at, order == 0
			}
		}

		// The member's serial number, a varint, lies between the name and the value.
		for run[end] >= 0x80 {
			end++
		}
		at = end + 1 + valueSize(run[end+1:])
	}
	return at, false
}

// get returns the value with the name or index s in the subtree n, or the zero Value if there is none.
func (n *node) get(s step) Value {
	for i := 0; n.kids != nil; n = n.kids[i] {
		i, s = n.route(s)
	}
	at, found := n.seek(s)
	if !found {
		return Value{}
	}
	e, _ := n.entryAt(at, s.name != nil)
	return e.value
}

// elements goes through the elements of an array from an index on, until yield returns false.
func (n *node) elements(from int, yield func([]byte, Value) bool) bool {
	switch {
	case from >= n.count:
		return true
	case n.large.exists():
		return yield(nil, n.large)
	case n.kids == nil:
		return eachElement(n.run[skipElements(n.run, from):], yield)
	}
	for _, kid := range n.kids {
		if !kid.elements(from, yield) {
			return false
		}
		from = max(0, from-kid.count)
	}
	return true
}

// slot records the leaf, offset and serial number of an object member, for sorting members into insertion order.
type slot struct {
	leaf       *node
	at, serial int
}

func (n *node) eachSlot(f func(slot)) {
	for _, kid := range n.kids {
		kid.eachSlot(f)
	}
	for at := 0; n.kids == nil && at < len(n.run); {
		e, end := n.entryAt(at, true)
		f(slot{n, at, e.serial})
		at = end
	}
}

// members yields the members of an object in insertion order.
func (t *tree) members(yield func([]byte, Value) bool) {
	slots := make([]slot, 0, t.root.count)
	t.root.eachSlot(func(s slot) { slots = append(slots, s) })

	// The tree is sorted by name, and serial numbers give the insertion order. If these numbers are dense enough,
	// they index order directly, which avoids a sort. order holds indexes into slots plus one, and 0 for a gap.
	var order []int32
	if t.serial <= 8*len(slots) {
		order = make([]int32, t.serial)
		for i, s := range slots {
			order[s.serial] = int32(i + 1)
		}
	} else {
		slices.SortFunc(slots, func(a, b slot) int { return a.serial - b.serial })
		for i := range slots {
			order = append(order, int32(i+1))
		}
	}

	for _, i := range order {
		if i == 0 {
			continue
		}
		if e, _ := slots[i-1].leaf.entryAt(slots[i-1].at, true); !yield(e.name, e.value) {
			return
		}
	}
}

// builder bulk-loads a tree from entries that are added in order. It copies their bytes.
type builder struct {
	owner  *token
	limit  int // a leaf ends when it has so many bytes
	leaves []*node
	open   node
}

func (b *builder) add(e entry) {
	if e.isLarge() {
		e.value = e.value.Detached()
		b.addLarge(e)
		return
	}
	if len(b.open.run)+e.size() > b.limit {
		b.flush()
	}
	b.open.run = append(e.appendHead(b.open.run), e.value.b...)
	b.open.count++
	b.open.size += e.size()
}

// addLarge adds a leaf that refers to the value of e.
func (b *builder) addLarge(e entry) {
	b.flush()
	b.leaves = append(b.leaves, &node{count: 1, size: e.size(), run: e.appendHead(nil), large: e.value, owner: b.owner})
}

func (b *builder) flush() {
	if b.open.count > 0 {
		leaf := b.open
		b.open = node{run: leaf.run[:0]}
		leaf.run, leaf.owner = bytes.Clone(leaf.run), b.owner
		b.leaves = append(b.leaves, &leaf)
	}
}

// tree returns a tree of all added entries. REQUIRES: at least one entry has been added.
func (b *builder) tree(kind Kind, serial int) Value {
	b.flush()
	for level := b.leaves; ; {
		var parents []*node
		for kids := range slices.Chunk(level, kidsMax) {
			parents = append(parents, newInner(b.owner, kids...))
		}
		if level = parents; len(level) == 1 {
			return Value{t: &tree{b.owner, level[0], kind, serial}}
		}
	}
}

func newInner(owner *token, kids ...*node) *node {
	n := &node{kids: slices.Clone(kids), run: kids[0].run, owner: owner}
	n.recount()
	return n
}

func (n *node) recount() {
	n.count, n.size = 0, 0
	for _, kid := range n.kids {
		n.count += kid.count
		n.size += kid.size
	}
}

// asTree converts a packed container to a tree. The caller must then grow it beyond packedMax, because only large
// containers may be trees (invariant J1). REQUIRES: v is not empty.
func (v Value) asTree(owner *token) Value {
	var entries []entry
	for name, child := range v.children {
		entries = append(entries, entry{name, len(entries), child})
	}
	if v.Kind() == Object {
		slices.SortFunc(entries, func(a, b entry) int { return bytes.Compare(a.name, b.name) })
	}
	b := builder{owner: owner, limit: runMax()}
	for _, e := range entries {
		b.add(e)
	}
	return b.tree(v.Kind(), len(entries))
}

// packedIfSmall converts the tree v to the packed form if its content is at most packedMax bytes, as invariant J1
// requires.
func (v Value) packedIfSmall() Value {
	if v.t.root.size > packedMax {
		return v
	}
	b := appendHead(make([]byte, 0, v.Size()), tagArray+byte(v.t.kind-Array), v.t.root.size)
	for name, child := range v.children {
		b = append(append(b, name...), child.b...)
	}
	return Value{b: b}
}
