package value

import (
	"slices"

	"github.com/laurocaetano/foxtail/engine/internal/room"
)

// These functions release the memory that removals leave unused in a list. They invalidate every ListPosition, but
// popped elements stay valid. Capacities affect neither replies nor snapshots.

// fitEnds releases the memory that pops and trims have left unused in the first and last block. A long list keeps this
// capacity for later pushes.
func (l *List) fitEnds() {
	n := len(l.blocks())
	if n == 0 {
		return
	}
	l.fit(0, l.bytes/4)
	l.fit(n-1, l.bytes/4)
	if cap(l.spine) > 8*n+32 {
		l.spine, l.first = slices.Clone(l.blocks()), 0
	}
}

// fit moves block i into a smaller buffer if its capacity exceeds about 1.5 times its size. spare is the number of
// additional unused bytes to tolerate.
func (l *List) fit(i, spare int) {
	b := l.blocks()[i]
	size := b.size()
	if cap(b.buf) <= size+size/2+spare+2*room.Negligible {
		return
	}
	buf := append(make([]byte, packHead, packHead+size+size/8), b.buf[b.head:]...)
	l.blocks()[i] = &listBlock{token: l.token, buf: buf, head: packHead, n: b.n}
}

// fitAll releases excess capacity in all blocks except the first and the last. A list with such inner blocks is never
// stored as a byte string.
func (l *List) fitAll() {
	for i := 1; i < len(l.blocks())-1; i++ {
		l.fit(i, 0)
	}
}
