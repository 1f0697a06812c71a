package value

import "bytes"

// The Immutable methods keep a long element by reference instead of copying it (shared.go), so the caller must never
// modify the element's bytes. They produce the same block boundaries as the methods that copy.

// PushImmutable adds s at the head or the tail of the list. A long s is kept by reference, so its bytes must never
// change.
func (l *List) PushImmutable(s []byte, front bool) {
	switch {
	case len(s) < sharedMin:
		l.Push(s, front)
	case l.count == 0 && len(l.blocks()) > 0: // the empty block of a new list
		l.dropBlock(0)
		l.addShared(0, s)
	case front:
		l.addShared(0, s)
	default:
		l.addShared(len(l.blocks()), s)
	}
}

// InsertImmutable inserts s before or after the element at p. A long s is kept by reference, so its bytes must never
// change.
func (l *List) InsertImmutable(p ListPosition, s []byte, after bool) {
	if after {
		p.pos = elementSkip(l.blocks()[p.block].buf, p.pos)
	}
	if len(s) < sharedMin {
		l.insertAt(p, s)
		return
	}
	l.insertShared(p, s)
}

// SetImmutable replaces the element at p with s. A long s may be kept by reference, so its bytes must never change.
func (l *List) SetImmutable(p ListPosition, s []byte) {
	switch b := l.blocks()[p.block]; {
	case len(s) < sharedMin || b.n > 1 && elementSkip(b.buf, p.pos)-p.pos >= elementSize(s):
		l.Set(p, s)
	case b.n > 1:
		l.insertShared(l.remove(p), s)
	default:
		l.replaceBlock(p.block, l.newPlaceholder(s))
	}
}

// insertShared inserts s by reference at position p, in a block of its own. It splits the existing block if p lies
// inside it.
func (l *List) insertShared(p ListPosition, s []byte) {
	if p.block < len(l.blocks()) && p.pos != l.blocks()[p.block].head {
		if p.pos != len(l.blocks()[p.block].buf) {
			l.split(p)
		}
		p.block++
	}
	l.addShared(p.block, s)
}

// addShared inserts a new block before block i. The new block holds s by reference as its only element.
func (l *List) addShared(i int, s []byte) {
	b := l.newPlaceholder(s)
	l.addBlock(i, b)
	l.count++
	l.bytes += b.size()
}

// newPlaceholder returns a block that holds the given bytes by reference as its only element. For nil, it returns an
// ordinary block that contains one empty string.
func (l *List) newPlaceholder(shared []byte) *listBlock {
	buf := appendElement(make([]byte, packHead, packHead+placeholderSize), nil)
	return &listBlock{token: l.token, buf: buf, head: packHead, n: 1, shared: shared[:len(shared):len(shared)]}
}

// replaceBlock replaces block i with b. Both blocks must have the same number of elements.
func (l *List) replaceBlock(i int, b *listBlock) {
	l.bytes += b.size() - l.blocks()[i].size()
	l.blocks()[i] = b
}

// dropShared removes block i, which must hold a single element by reference, and returns this element.
func (l *List) dropShared(i int) Element {
	b := l.blocks()[i]
	l.removed(b.size(), 1)
	l.dropBlock(i)
	return Element{Str: b.shared}
}

// elementAt returns the element at pos, and the position of the next one.
func (b *listBlock) elementAt(pos int) (Element, int) {
	if b.shared != nil {
		return Element{Str: b.shared}, len(b.buf)
	}
	return elementAt(b.buf, pos)
}

// find returns the position of the first element from pos on that equals w, or -1.
func (b *listBlock) find(pos int, w wanted) int {
	switch {
	case b.shared == nil:
		return packFind(b.buf, pos, 1, w)
	case pos == b.head && bytes.Equal(b.shared, w.Str):
		return pos
	}
	return -1
}
