package value

import "github.com/laurocaetano/foxtail/engine/internal/room"

// This file overwrites, inserts and removes elements at any position of a List.

// Set overwrites the element at p.
func (l *List) Set(p ListPosition, s []byte) {
	if l.blocks()[p.block].shared != nil {
		// A block that holds its element by reference is immutable, so an ordinary block with an empty string replaces
		// it.
		l.replaceBlock(p.block, l.newPlaceholder(nil))
	}

	b := l.blocks()[p.block]
	old, size := elementSkip(b.buf, p.pos)-p.pos, elementSize(s)
	if size > old && b.n > 1 && l.limits.exceeds(b.size()+packOverhead+size-old, b.n) {
		l.insertAt(l.remove(p), s)
		return
	}

	// mutable may copy the block and change its head, so the position is kept relative to the head.
	offset := p.pos - b.head
	b = l.mutable(p.block)
	pos := b.head + offset
	b.buf = room.OpenGap(b.buf, pos, old, size)
	putElement(b.buf[pos:pos+size], s)
	l.bytes += size - old
	if size < old && len(l.blocks()) > 1 {
		l.fit(p.block, 0)
	}
}

// InsertBefore and InsertAfter put s before or after the element at p.

func (l *List) InsertBefore(p ListPosition, s []byte) { l.insertAt(p, s) }

func (l *List) InsertAfter(p ListPosition, s []byte) {
	p.pos = elementSkip(l.blocks()[p.block].buf, p.pos)
	l.insertAt(p, s)
}

// insertAt puts s at p, which may also be the end of a block or a new block after
// the last one. If the block is full, s goes to a neighbour that has room, or the
// block is cut in two at p.
func (l *List) insertAt(p ListPosition, s []byte) {
	size := elementSize(s)
	l.count++
	l.bytes += size
	blocks := l.blocks()
	if p.block == len(blocks) && p.block > 0 && l.fits(p.block-1, size) {
		p = ListPosition{p.block - 1, len(blocks[p.block-1].buf)}
	} else if p.block == len(blocks) {
		l.addBlock(p.block, l.newBlock(size))
		p.pos = packHead
	} else if !l.fits(p.block, size) {
		p = l.openAt(p, size)
	}

	// mutable may copy the block and change its head, so the position is kept relative to the head.
	offset := p.pos - l.blocks()[p.block].head
	b := l.mutable(p.block)
	l.insertInto(b, b.head+offset, s, size)
}

// openAt returns a position with room for size bytes that is equivalent to p, whose block is full. At the edge of the
// block it uses a neighbour or a new block. Otherwise it splits the block.
func (l *List) openAt(p ListPosition, size int) ListPosition {
	blocks := l.blocks()
	b := blocks[p.block]
	switch {
	case p.pos == b.head && p.block > 0 && l.fits(p.block-1, size):
		return ListPosition{p.block - 1, len(blocks[p.block-1].buf)}
	case p.pos == len(b.buf) && p.block+1 < len(blocks) && l.fits(p.block+1, size):
		return ListPosition{p.block + 1, blocks[p.block+1].head}
	case p.pos == b.head:
		l.addBlock(p.block, l.newBlock(size))
		return ListPosition{p.block, packHead}
	case p.pos == len(b.buf):
		l.addBlock(p.block+1, l.newBlock(size))
		return ListPosition{p.block + 1, packHead}
	}

	pos := l.split(p)
	if !l.fits(p.block, size) {
		l.addBlock(p.block+1, l.newBlock(size))
		return ListPosition{p.block + 1, packHead}
	}
	return ListPosition{p.block, pos}
}

// split divides a block at position p by moving the elements from p onwards into a new block. It returns the end
// offset of the shortened block.
func (l *List) split(p ListPosition) int {
	offset := p.pos - l.blocks()[p.block].head
	b := l.mutable(p.block)
	pos := b.head + offset
	tail := l.newBlock(len(b.buf) - pos)
	tail.buf = append(tail.buf, b.buf[pos:]...)
	tail.n, _ = elementsCheck(tail.buf[packHead:])
	b.buf = b.buf[:pos]
	b.n -= tail.n
	l.addBlock(p.block+1, tail)
	return pos
}

// remove deletes the element at p and returns the position of the following element. If none follows, the returned
// block index equals the number of blocks.
func (l *List) remove(p ListPosition) ListPosition {
	if l.blocks()[p.block].shared != nil {
		// A block that holds its element by reference is immutable, so an ordinary block with an empty string replaces
		// it.
		l.replaceBlock(p.block, l.newPlaceholder(nil))
	}

	offset := p.pos - l.blocks()[p.block].head
	b := l.mutable(p.block)
	pos := b.head + offset
	next := elementSkip(b.buf, pos)
	l.removed(next-pos, 1)
	b.n--

	if b.n == 0 {
		l.dropBlock(p.block)
		if p.block < len(l.blocks()) {
			return ListPosition{p.block, l.blocks()[p.block].head}
		}
		return ListPosition{p.block, 0}
	}

	if pos == b.head {
		b.head = next
		return ListPosition{p.block, next}
	}

	b.buf = room.OpenGap(b.buf, pos, next-pos, 0)
	if pos < len(b.buf) {
		return ListPosition{p.block, pos}
	}
	if p.block+1 < len(l.blocks()) {
		return ListPosition{p.block + 1, l.blocks()[p.block+1].head}
	}
	return ListPosition{p.block + 1, 0}
}

// RemoveRange deletes n elements starting at index i. Blocks that lie entirely in the range are dropped without being
// read.
func (l *List) RemoveRange(i, n int) {
	if n <= 0 {
		return
	}

	p := l.Seek(i)
	for n > 0 {
		b := l.blocks()[p.block]
		if p.pos == b.head && b.n <= n {
			n -= b.n
			l.removed(b.size(), b.n)
			l.dropBlock(p.block)
		} else {
			offset, take := p.pos-b.head, 0
			b = l.mutable(p.block)
			pos := b.head + offset
			end := pos
			for take < n && end < len(b.buf) {
				end = elementSkip(b.buf, end)
				take++
			}

			n -= take
			l.removed(end-pos, take)
			b.n -= take
			if pos == b.head {
				b.head = end
			} else {
				b.buf = room.OpenGap(b.buf, pos, end-pos, 0)
			}
			p.block++
		}

		if p.block < len(l.blocks()) {
			p.pos = l.blocks()[p.block].head
		}
	}
}

// merge joins small neighbouring blocks. Without it, removals in the middle could
// leave one block for each element.
func (l *List) merge() {
	for i := len(l.blocks()) - 1; i > 0; i-- {
		a, b := l.blocks()[i-1], l.blocks()[i]
		if l.limits.exceeds(2*(a.size()+b.size()), 2*(a.n+b.n)) {
			continue
		}
		into := l.mutable(i - 1)
		into.buf = append(into.buf, b.buf[b.head:]...)
		into.n += b.n
		l.dropBlock(i)
	}
}
