package value

import "github.com/laurocaetano/foxtail/engine/keyspace"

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

// Footprint estimates the heap of the list. A changed formula needs a new feature level.
func (l *List) Footprint() int {
	const endRoomMax = 512 // The blocks at the ends have room for more elements.
	n := l.Bytes()
	return n + n/16 + min(n/4, endRoomMax)
}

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

// dropBlock removes block i from l.spine[l.first:]. Removing the first block only advances l.first, and the blocks move
// down once more than three quarters of a long spine are unused.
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
		// From the tail, i counts the elements from the wanted one to the end. Afterwards i is the index in the block.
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
	p.block++
	if p.block == len(blocks) {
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

// Grow and Shrink decide between "listpack" and "quicklist", as OBJECT ENCODING
// replies it. Call Grow before n elements with that many bytes are added, and Shrink
// after elements were removed.

func (l *List) Grow(bytes, n int) {
	if !l.quick && l.limits.exceeds(l.bytes+packOverhead+bytes, l.count+n) {
		l.quick = true
	}
}

func (l *List) Shrink() {
	if !l.quick || len(l.blocks()) != 1 {
		return
	}

	fitsTwice := 2*(l.bytes+packOverhead) <= l.limits.bytes && 2*l.count <= l.limits.count
	if fitsTwice {
		l.quick = false
	}
}

// Each calls f for all elements in order; REQUIRES: f does not change l.
func (l *List) Each(f func(Element) bool) {
	for _, b := range l.blocks() {
		for pos := b.head; pos < len(b.buf); {
			str, num, isInt, next := decodeAt(b.buf, pos)
			pos = next
			if b.shared != nil {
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
			pos = next
			if b.shared != nil {
				// The block holds one long element by reference, and buf has only a placeholder.
				str = b.shared
			}
			f(Element{str, num, isInt})
			n--
			if n == 0 {
				return
			}
		}
		p.block++
		p.pos = blocks[p.block].head
	}
}
