package value

import (
	"github.com/laurocaetano/foxtail/engine/internal/room"
	"github.com/laurocaetano/foxtail/engine/keyspace"
)

// List is a sequence of strings: a deque of blocks, each with elements in the
// encoding of listpack.go. Pushes and pops change the first or last block only. To
// find an index, the counts of the blocks are added from the nearer end.
//
// A list of one small block is stored as bytes, and is a List only while a command
// works on it.
type List struct {
	token  *cowToken
	spine  []*listBlock // spine[first:] are the blocks in order; none is empty
	first  int          // free places before the first block, for pushes at the head
	count  int
	bytes  int // total encoded size of the elements
	limits listLimits

	// quick says that OBJECT ENCODING replies "quicklist". It does not follow from
	// the contents: a list that shrinks becomes a listpack at half the limit.
	quick bool
}

// listBlock is a node of a List, and holds n encoded elements in buf[head:]. At least packHead bytes before head are
// reserved, so that the element count can be prepended when the list is stored as a byte string.
type listBlock struct {
	token *cowToken
	buf   []byte
	head  int
	n     int

	// shared, if not nil, is the block's only element: a long string that is held by reference (list_shared.go). buf
	// then holds just a placeholder, and the block is never modified.
	shared []byte
}

// listLimits holds the maximum size in bytes and the maximum element count of a list block.
type listLimits struct {
	bytes, count int
}

const listCountBytesMax = 8192 // byte limit of a block when list-max-listpack-size is an element count

func listLimitsOf(fill int) listLimits {
	if fill >= 0 {
		return listLimits{bytes: listCountBytesMax, count: max(fill, 1)}
	}
	return listLimits{bytes: 4096 << min(-fill-1, 4), count: 1 << 31}
}

// exceeds reports whether a listpack of that size would be too big.
func (l listLimits) exceeds(bytes, count int) bool {
	return bytes > l.bytes || count > l.count
}

func newList(limits listLimits) *List {
	return &List{token: new(cowToken), limits: limits}
}

// Clone returns a copy that shares all blocks until either side changes them.
func (l *List) Clone() keyspace.Object {
	c := *l
	c.spine = append([]*listBlock(nil), l.spine[l.first:]...)
	c.first = 0
	c.token, l.token = new(cowToken), new(cowToken)
	return &c
}

// Bytes estimates the memory by the lengths of the elements alone, so that it is
// the same on every node.
func (l *List) Bytes() int { return l.bytes + 64*len(l.blocks()) + 64 }

func (l *List) Len() int             { return l.count }
func (l *List) blocks() []*listBlock { return l.spine[l.first:] }

func (b *listBlock) size() int {
	if b.shared != nil {
		return elementSize(b.shared)
	}
	return len(b.buf) - b.head
}

// mutable returns block i for writing, after copying it if a clone shares it. REQUIRES: the block does not hold its
// element by reference (listBlock.shared).
func (l *List) mutable(i int) *listBlock {
	b := l.spine[l.first+i]
	if b.token != l.token {
		c := &listBlock{token: l.token, head: packHead, n: b.n}
		c.buf = make([]byte, packHead, packHead+b.size()+b.size()/4+64)
		c.buf = append(c.buf, b.buf[b.head:]...)
		l.spine[l.first+i] = c
		return c
	}
	return b
}

// fits reports whether block i has room for one more element of that size.
func (l *List) fits(i, size int) bool {
	b := l.spine[l.first+i]
	return b.n == 0 || !l.limits.exceeds(b.size()+packOverhead+size, b.n+1)
}

// addBlock puts a new block before block i.
func (l *List) addBlock(i int, b *listBlock) {
	switch {
	case i == 0 && l.first > 0:
		l.first--
	case i == 0:
		room := len(l.spine)/2 + 2
		spine := make([]*listBlock, room+len(l.spine), room+len(l.spine)+2)
		copy(spine[room:], l.spine)
		l.spine, l.first = spine, room-1
	default:
		l.spine = append(l.spine, nil)
		copy(l.spine[l.first+i+1:], l.spine[l.first+i:])
	}
	l.spine[l.first+i] = b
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

func (l *List) dropBlock(i int) {
	if i == 0 {
		l.spine[l.first] = nil
		l.first++
		if l.first == len(l.spine) {
			l.spine, l.first = l.spine[:0], 0
		} else if l.first > 32 && l.first > 3*(len(l.spine)-l.first) {
			n := copy(l.spine, l.spine[l.first:])
			clear(l.spine[n:])
			l.spine, l.first = l.spine[:n], 0
		}
		return
	}
	at := l.first + i
	copy(l.spine[at:], l.spine[at+1:])
	l.spine[len(l.spine)-1] = nil
	l.spine = l.spine[:len(l.spine)-1]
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
	if b.n--; b.n == 0 {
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
	if b.n--; b.n == 0 {
		l.dropBlock(0)
	}
	return Element{str, num, isInt}
}

func (l *List) removed(bytes, n int) {
	l.bytes -= bytes
	l.count -= n
}

// ListPosition is a place in a list: an element, or the end of a block.
type ListPosition struct {
	block, pos int
}

// Seek returns the position of the element with index i. REQUIRES: 0 <= i < l.Len().
func (l *List) Seek(i int) ListPosition {
	blocks := l.blocks()
	at := 0
	if i <= l.count/2 {
		for i >= blocks[at].n {
			i -= blocks[at].n
			at++
		}
	} else {
		at = len(blocks) - 1
		for i = l.count - i; i > blocks[at].n; at-- {
			i -= blocks[at].n
		}
		i = blocks[at].n - i
	}
	b := blocks[at]
	return ListPosition{at, elementsSeek(b.buf, b.head, b.n, i)}
}

// Get reads the element at p.
func (l *List) Get(p ListPosition) Element {
	e, _ := l.blocks()[p.block].elementAt(p.pos)
	return e
}

// next and prev return the position of the neighbour of the element at p; false if
// it has none.

func (l *List) next(p ListPosition) (ListPosition, bool) {
	blocks := l.blocks()
	p.pos = elementSkip(blocks[p.block].buf, p.pos)
	if p.pos < len(blocks[p.block].buf) {
		return p, true
	}
	if p.block++; p.block == len(blocks) {
		return p, false
	}
	p.pos = blocks[p.block].head
	return p, true
}

func (l *List) prev(p ListPosition) (ListPosition, bool) {
	blocks := l.blocks()
	if p.pos == blocks[p.block].head {
		if p.block == 0 {
			return p, false
		}
		p.block--
		p.pos = len(blocks[p.block].buf)
	}
	p.pos = elementBefore(blocks[p.block].buf, p.pos)
	return p, true
}

// Set overwrites the element at p.
func (l *List) Set(p ListPosition, s []byte) {
	if l.blocks()[p.block].shared != nil {
		l.replaceBlock(p.block, l.newPlaceholder(nil))
	}
	b := l.blocks()[p.block]
	old, size := elementSkip(b.buf, p.pos)-p.pos, elementSize(s)
	if size > old && b.n > 1 && l.limits.exceeds(b.size()+packOverhead+size-old, b.n) {
		l.insertAt(l.remove(p), s)
		return
	}
	offset := p.pos - b.head
	b = l.mutable(p.block)
	pos := b.head + offset
	b.buf = room.OpenGap(b.buf, pos, old, size)
	putElement(b.buf[pos:pos+size], s)
	if l.bytes += size - old; size < old && len(l.blocks()) > 1 {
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
	offset := p.pos - l.blocks()[p.block].head
	b := l.mutable(p.block)
	l.insertInto(b, b.head+offset, s, size)
}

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
		l.replaceBlock(p.block, l.newPlaceholder(nil))
	}
	offset := p.pos - l.blocks()[p.block].head
	b := l.mutable(p.block)
	pos := b.head + offset
	next := elementSkip(b.buf, pos)
	l.removed(next-pos, 1)
	if b.n--; b.n == 0 {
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

// Grow and Shrink decide between "listpack" and "quicklist", as OBJECT ENCODING
// replies it. Call Grow before n elements with that many bytes are added, and Shrink
// after elements were removed.

func (l *List) Grow(bytes, n int) {
	if !l.quick && l.limits.exceeds(l.bytes+packOverhead+bytes, l.count+n) {
		l.quick = true
	}
}

func (l *List) Shrink() {
	if l.quick && len(l.blocks()) == 1 && 2*(l.bytes+packOverhead) <= l.limits.bytes && 2*l.count <= l.limits.count {
		l.quick = false
	}
}

// Each calls f for all elements in order; REQUIRES: f does not change l.
func (l *List) Each(f func(Element) bool) {
	for _, b := range l.blocks() {
		for pos := b.head; pos < len(b.buf); {
			str, num, isInt, next := decodeAt(b.buf, pos)
			if pos = next; b.shared != nil {
				str = b.shared
			}
			if !f(Element{str, num, isInt}) {
				return
			}
		}
	}
}

func (l *List) GrowBy(values [][]byte) {
	size := 0
	for _, v := range values {
		size += len(v)
	}
	l.Grow(size, len(values))
}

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

// Find returns the position of the first element that equals s.
func (l *List) Find(s []byte) (ListPosition, bool) { return l.find(want(s)) }

func (l *List) find(w wanted) (ListPosition, bool) {
	for i, b := range l.blocks() {
		if pos := b.find(b.head, w); pos >= 0 {
			return ListPosition{i, pos}, true
		}
	}
	return ListPosition{}, false
}

// Remove removes up to count elements that equal s and returns how many it removed.
// If count is negative, it begins at the end; 0 means all.
func (l *List) Remove(s []byte, count int64) (n int) {
	if count < 0 {
		n = l.removeBackward(want(s), uint64(-count))
	} else {
		n = l.removeForward(want(s), uint64(count))
	}
	l.merge()
	l.fitAll()
	l.Shrink()
	return n
}

func (l *List) removeForward(w wanted, most uint64) (n int) {
	p, ok := l.find(w)
	for ok && p.block < len(l.blocks()) {
		if !w.is(l.Get(p)) {
			if p, ok = l.next(p); ok {
				continue
			}
			return n
		}
		p = l.remove(p)
		if n++; uint64(n) == most {
			return n
		}
	}
	return n
}

func (l *List) removeBackward(w wanted, most uint64) (n int) {
	at := l.Len() - 1
	p := l.Seek(at)
	for {
		hit := w.is(l.Get(p))
		if hit {
			l.remove(p)
			n++
		}
		at--
		if at < 0 || hit && uint64(n) == most {
			return n
		}
		if hit {
			p = l.Seek(at)
		} else {
			p, _ = l.prev(p)
		}
	}
}

// FindOptions holds the options of the LPOS command, for List.Positions.
type FindOptions struct {
	Backward bool   // begin at the end
	Skip     uint64 // how many matches to leave out
	Count    uint64 // maximum number of matches to return, or 0 for all
	Limit    uint64 // maximum number of elements to compare, or 0 for all
}

// Positions returns the indexes of elements that equal s.
func (l *List) Positions(s []byte, o FindOptions) (hits []int) {
	w := want(s)
	i, step, p, more := 0, 1, ListPosition{0, l.blocks()[0].head}, true
	if o.Backward {
		i, step = l.Len()-1, -1
		p = l.Seek(i)
	}
	for looked := uint64(0); more && (o.Limit == 0 || looked < o.Limit); looked++ {
		if w.is(l.Get(p)) {
			if o.Skip > 0 {
				o.Skip--
			} else if hits = append(hits, i); uint64(len(hits)) == o.Count {
				return hits
			}
		}
		if o.Backward {
			p, more = l.prev(p)
		} else {
			p, more = l.next(p)
		}
		i += step
	}
	return hits
}

// Range calls f for n elements starting at index i. REQUIRES: i+n <= l.Len().
func (l *List) Range(i, n int, f func(Element)) {
	if n == 0 {
		return
	}
	p := l.Seek(i)
	blocks := l.blocks()
	for b := blocks[p.block]; ; b = blocks[p.block] {
		for pos := p.pos; pos < len(b.buf); {
			str, num, isInt, next := decodeAt(b.buf, pos)
			if pos = next; b.shared != nil {
				str = b.shared
			}
			f(Element{str, num, isInt})
			if n--; n == 0 {
				return
			}
		}
		p.block++
		p.pos = blocks[p.block].head
	}
}
