package value

import "github.com/laurocaetano/foxtail/engine/internal/room"

// This file pushes and pops elements at the two ends of a List, and sizes the blocks that pushes fill.

func (l *List) Push(s []byte, front bool) {
	if front {
		l.pushFront(s)
	} else {
		l.PushBack(s)
	}
}

func (l *List) Pop(front bool) Element {
	if front {
		return l.popFront()
	}
	return l.popBack()
}

func (l *List) PushBack(s []byte) {
	size, last := elementSize(s), len(l.blocks())-1
	if last < 0 || !l.fits(last, size) {
		l.trim(last)
		last++
		l.addBlock(last, l.newBlock(size))
	}
	b := l.mutable(last)
	l.openTail(b, size)
	b.buf = appendElement(b.buf, s)
	b.n++
	l.count++
	l.bytes += size
}

func (l *List) pushFront(s []byte) {
	size := elementSize(s)
	if len(l.blocks()) == 0 || !l.fits(0, size) {
		l.trim(0)
		l.addBlock(0, l.newFront(size))
	}
	b := l.mutable(0)
	l.insertInto(b, b.head, s, size)
	l.count++
	l.bytes += size
}

// insertInto inserts the element s, whose encoding has size bytes, at offset pos of block b. It shifts the preceding
// elements if there is room before them or they are the shorter part, and otherwise shifts the following elements.
func (l *List) insertInto(b *listBlock, pos int, s []byte, size int) {
	before := pos - b.head
	if b.head-packHead < size && before < len(b.buf)-pos {
		l.openHead(b, size)
		pos = b.head + before
	}
	if b.head-packHead >= size {
		copy(b.buf[b.head-size:], b.buf[b.head:pos])
		b.head -= size
		pos -= size
	} else {
		b.buf = room.OpenGap(b.buf, pos, 0, size)
	}
	putElement(b.buf[pos:pos+size], s)
	b.n++
}

// openHead makes room for size bytes before a block's first element, and openTail after its last element. If the
// buffer has enough free space at the other end, they shift the elements there, so that a queue keeps reusing one
// buffer. Otherwise they enlarge the buffer.

func (l *List) openHead(b *listBlock, size int) {
	used := b.size()
	free := cap(b.buf) - packHead - used
	if free < 2*size+used/2 {
		buf := room.Copy(nil, cap(b.buf)+l.growth(used, size))
		buf = buf[:cap(buf)]
		head := len(buf) - used
		copy(buf[head:], b.buf[b.head:])
		b.buf, b.head = buf[:head+used], head
		return
	}
	buf := b.buf[:cap(b.buf)]
	head := packHead + free - free/4
	copy(buf[head:], b.buf[b.head:])
	b.buf, b.head = buf[:head+used], head
}

func (l *List) openTail(b *listBlock, size int) {
	used := b.size()
	free := cap(b.buf) - packHead - used
	if len(b.buf)+size <= cap(b.buf) {
		return
	}
	if free < 2*size+used/2 {
		b.buf = room.Copy(b.buf, l.growth(used, size))
		return
	}
	head := packHead + free/4
	copy(b.buf[head:], b.buf[b.head:])
	b.buf, b.head = b.buf[:head+used], head
}

// popBack and popFront remove an element and return it. The element is valid until the list changes. REQUIRES: the
// list is not empty.

func (l *List) popBack() Element {
	i := len(l.blocks()) - 1
	if l.blocks()[i].shared != nil {
		return l.dropShared(i)
	}
	b := l.mutable(i)
	pos := elementBefore(b.buf, len(b.buf))
	str, num, isInt, _ := decodeAt(b.buf, pos)
	l.removed(len(b.buf)-pos, 1)
	b.buf = b.buf[:pos]
	b.n--
	if b.n == 0 {
		l.dropBlock(i)
	}
	return Element{str, num, isInt}
}

func (l *List) popFront() Element {
	if l.blocks()[0].shared != nil {
		return l.dropShared(0)
	}
	b := l.mutable(0)
	str, num, isInt, next := decodeAt(b.buf, b.head)
	l.removed(next-b.head, 1)
	b.head = next
	b.n--
	if b.n == 0 {
		l.dropBlock(0)
	}
	return Element{str, num, isInt}
}

func (l *List) removed(bytes, n int) {
	l.bytes -= bytes
	l.count -= n
}

// newBlock returns an empty block with room for an element of the given encoded size. In a long list the block will
// soon be full, so its whole capacity is allocated at once; growing it in steps would copy each element several times.
func (l *List) newBlock(size int) *listBlock {
	return &listBlock{token: l.token, buf: room.Copy(nil, packHead+l.blockRoom(size))[:packHead], head: packHead}
}

// newFront returns an empty block for pushes at the head of the list, which fill its buffer from the end.
func (l *List) newFront(size int) *listBlock {
	buf := make([]byte, packHead+l.blockRoom(size))
	return &listBlock{token: l.token, buf: buf, head: len(buf)}
}

// blockRoom returns the capacity in bytes for a new block whose first element has the given size. It leaves space for
// packHead within the block limit, because the allocator's next size class is a sixth larger.
func (l *List) blockRoom(size int) int {
	n := max(size, 120, min(l.limits.bytes-packOverhead, l.bytes/8))
	if size > n/8 { // the next elements are probably as long, and would leave the remainder unused
		n -= n % size
	}
	return n
}

// growth returns the number of bytes by which to enlarge a block. used is the block's current size, and size is the
// size of the element to add.
func (l *List) growth(used, size int) int {
	return max(size, min(l.blockRoom(size), l.limits.bytes-packOverhead-used))
}

// trim releases the spare capacity of block i, and is called before pushes continue in a new block. It does nothing if
// the list has no blocks or a clone shares the block.
func (l *List) trim(i int) {
	if blocks := l.blocks(); len(blocks) > 0 && blocks[i].token == l.token {
		if b := blocks[i]; cap(b.buf) > b.size()+b.size()/7+room.Negligible {
			b.buf, b.head = room.Copy(b.buf[b.head-packHead:], 0), packHead
		}
	}
}
