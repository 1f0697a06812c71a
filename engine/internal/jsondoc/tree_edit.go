package jsondoc

import "slices"

// change is the kind of edit applied to one entry of a container.
type change uint8

const (
	put    change = iota // set the entry's value, adding the entry if it is missing
	insert               // insert an array element before the entry
	remove
)

// ownTree returns t if o owns it, and otherwise a copy that o owns. The result may be modified in place.
func (o *token) ownTree(t *tree) *tree {
	if t.owner != o {
		t = &tree{o, t.root, t.kind, t.serial}
	}
	t.root = o.own(t.root)
	return t
}

// own returns n if o owns it, and otherwise a copy that o owns. The result may be modified in place.
func (o *token) own(n *node) *node {
	if n.owner == o {
		return n
	}
	c := *n
	c.owner, c.kids = o, slices.Clone(n.kids)
	if n.kids == nil && !n.large.exists() {
		c.run = slices.Clone(n.run)
	}
	return &c
}

// edit changes one entry of a tree that its caller owns. REQUIRES: an entry that is removed is there.
func (t *tree) edit(s step, how change, v Value) {
	t.editBelow(t.root, s, how, v)
	if len(t.root.kids) > kidsMax {
		t.root = newInner(t.owner, t.root, t.root.split())
	}
	t.shorten()
}

// shorten removes roots with one child.
func (t *tree) shorten() {
	for len(t.root.kids) == 1 && t.root.kids[0].kids != nil {
		t.root = t.owner.own(t.root.kids[0])
	}
}

// split takes the second half from an inner node, and returns it.
func (n *node) split() *node {
	half := len(n.kids) / 2
	right := newInner(n.owner, n.kids[half:]...)
	n.kids = slices.Delete(n.kids, half, len(n.kids))
	n.count, n.size = n.count-right.count, n.size-right.size
	return right
}

// editBelow applies an edit in the subtree of the inner node n, which the tree must own. It then drops, splits or joins
// the edited child if that child has become empty, too large or too small.
func (t *tree) editBelow(n *node, s step, how change, v Value) {
	i, s := n.route(s)
	kid := t.owner.own(n.kids[i])
	n.kids[i] = kid

	// The child's totals are subtracted here, and added again after the edit.
	n.count, n.size = n.count-kid.count, n.size-kid.size
	if kid.kids != nil {
		t.editBelow(kid, s, how, v)
	} else if leaves := t.editLeaf(kid, s, how, v); leaves != nil {
		n.kids = slices.Replace(n.kids, i, i+1, leaves...)
		n.recount()
		n.joinSmall()
		return
	}
	n.count, n.size = n.count+kid.count, n.size+kid.size

	switch {
	case kid.count == 0:
		n.kids = slices.Delete(n.kids, i, i+1)
	case len(kid.kids) > kidsMax:
		n.kids = slices.Insert(n.kids, i+1, kid.split())
	case kid.kids == nil && kid.size < runMax()/4, kid.kids != nil && len(kid.kids) <= kidsMax/4:
		n.joinSmall()
	}
}

// editLeaf changes a leaf in place and returns nil, or returns the leaves that take its place.
func (t *tree) editLeaf(leaf *node, s step, how change, v Value) []*node {
	at, found := leaf.seek(s)
	e, old, end := entry{s.name, t.serial, v}, entry{}, at
	if found = found && how != insert; found {
		old, end = leaf.entryAt(at, s.name != nil)
		// A replaced member keeps its position in the insertion order.
		e.serial = old.serial
	} else {
		t.serial++
	}

	if leaf.large.exists() {
		return t.editLarge(leaf, e, how, found, at)
	}

	var buf [64]byte
	head := e.appendHead(buf[:0])
	switch length := len(leaf.run) - (end - at) + len(head) + len(v.b); {
	case how == remove:
		leaf.run = slices.Concat(leaf.run[:at], leaf.run[end:])
	case e.isLarge() || length > runMax()+runMax()/8: // a full leaf has room for values that grow a little
		return t.splitLeaf(leaf, at, end, e)
	case found && length <= cap(leaf.run): // the first name, to which inner nodes refer, stays where it is
		leaf.run = slices.Replace(leaf.run, at+len(head), end, v.b...)
		leaf.count, leaf.size = leaf.count+1, leaf.size+e.size()
	default:
		leaf.run = slices.Concat(leaf.run[:at], head, v.b, leaf.run[end:])
		leaf.count, leaf.size = leaf.count+1, leaf.size+e.size()
	}

	if found {
		leaf.count, leaf.size = leaf.count-1, leaf.size-old.size()
	}
	return nil
}

// editLarge applies an edit to a leaf that holds one large entry. It returns the replacement leaves, or nil if it
// edited the leaf in place. at is the position that node.seek returned.
func (t *tree) editLarge(leaf *node, e entry, how change, found bool, at int) []*node {
	switch {
	case how == remove:
		// editBelow drops the empty leaf.
		leaf.count, leaf.size = 0, 0
		return nil
	case found && e.isLarge():
		leaf.large, leaf.size = Value{slices.Clone(e.value.b), e.value.t}, e.size()
		return nil
	}
	b := builder{owner: t.owner, limit: runMax()}
	b.add(e)
	b.flush()
	if found {
		return b.leaves
	}
	// at is 0 if the new entry goes before the old leaf, and 1 if it goes after. The old leaf takes the other position.
	return slices.Insert(b.leaves, 1-at, leaf)
}

// splitLeaf replaces the bytes leaf.run[at:end] with entry e, and returns the entries divided into new leaves. When
// appending to an array leaf, the old entries stay in one full leaf, because the next edit is likely to append too.
func (t *tree) splitLeaf(leaf *node, at, end int, e entry) []*node {
	b := builder{owner: t.owner, limit: runMax() * 2 / 3}
	if at == len(leaf.run) && t.kind == Array {
		b.limit = len(leaf.run)
	}
	addAll := func(from, to int) {
		for from < to {
			var other entry
			other, from = leaf.entryAt(from, t.kind == Object)
			b.add(other)
		}
	}
	addAll(0, at)
	b.add(e)
	addAll(end, len(leaf.run))
	b.flush()
	return b.leaves
}

// joinSmall merges adjacent small children of n, to keep the memory overhead of nodes low.
func (n *node) joinSmall() {
	for i := len(n.kids) - 1; i > 0; i-- {
		a, b := n.kids[i-1], n.kids[i]
		if a.kids == nil && a.size+b.size <= runMax()/2 {
			n.kids[i-1] = &node{count: a.count + b.count, size: a.size + b.size, run: slices.Concat(a.run, b.run)}
			n.kids = slices.Delete(n.kids, i, i+1)
		} else if a.kids != nil && len(a.kids)+len(b.kids) <= kidsMax/2 {
			n.kids[i-1] = joinInner(a, b)
			n.kids = slices.Delete(n.kids, i, i+1)
		}
	}
}

// joinInner returns a node with the children of two neighbours. It changes neither.
func joinInner(a, b *node) *node {
	n := &node{count: a.count + b.count, size: a.size + b.size, kids: slices.Concat(a.kids, b.kids), run: a.run}
	if first := b.kids[0]; first.kids != nil { // a first child may have got names below its own bound
		n.kids[len(a.kids)] = &node{count: first.count, size: first.size, kids: first.kids, run: b.run}
	}
	n.joinSmall()
	return n
}

// cut removes the array elements [from, to) from the subtree n, which the caller must own.
func (n *node) cut(from, to int) {
	if n.kids == nil {
		start := skipElements(n.run, from)
		end := start + skipElements(n.run[start:], to-from)
		n.run, n.count, n.size = slices.Concat(n.run[:start], n.run[end:]), n.count-(to-from), n.size-(end-start)
		return
	}

	left := n.kids[:0]
	for _, kid := range n.kids {
		// from and to are relative to the current child. A child that lies wholly inside the range is dropped.
		first, last := max(from, 0), min(to, kid.count)
		from, to = from-kid.count, to-kid.count
		if last-first == kid.count {
			continue
		} else if first < last {
			kid = n.owner.own(kid)
			kid.cut(first, last)
		}
		left = append(left, kid)
	}
	clear(n.kids[len(left):])
	n.kids = left
	n.recount()
	n.joinSmall()
}
