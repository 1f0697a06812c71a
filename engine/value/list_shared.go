package value

import "bytes"

// The methods for immutable elements give a list the same blocks as those that copy, but a long element stays where it
// is (shared.go). The caller promises that its bytes never change.

// PushImmutable is Push for an immutable element.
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

// InsertImmutable is InsertBefore or InsertAfter for an immutable element.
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

// SetImmutable is Set for an immutable element.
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

// insertShared is insertAt for a shared element.
func (l *List) insertShared(p ListPosition, s []byte) {
	if p.block < len(l.blocks()) && p.pos != l.blocks()[p.block].head {
		if p.pos != len(l.blocks()[p.block].buf) {
			l.split(p)
		}
		p.block++
	}
	l.addShared(p.block, s)
}

// addShared puts a block for a shared element before block i.
func (l *List) addShared(i int, s []byte) {
	b := l.newPlaceholder(s)
	l.addBlock(i, b)
	l.count++
	l.bytes += b.size()
}

// newPlaceholder makes a block whose only element is shared, or is the empty string if shared is nil.
func (l *List) newPlaceholder(shared []byte) *listBlock {
	buf := appendElement(make([]byte, packHead, packHead+placeholderSize), nil)
	return &listBlock{token: l.token, buf: buf, head: packHead, n: 1, shared: shared[:len(shared):len(shared)]}
}

// replaceBlock puts b in the place of block i, which has as many elements.
func (l *List) replaceBlock(i int, b *listBlock) {
	l.bytes += b.size() - l.blocks()[i].size()
	l.blocks()[i] = b
}

// dropShared removes block i, and returns its shared element.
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
