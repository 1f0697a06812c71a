package value

import (
	"slices"

	"github.com/laurocaetano/foxtail/engine/internal/room"
)

// Removals leave unused memory in a list. These functions return it, and so invalidate all positions. Elements that
// were popped stay valid. No reply and no snapshot shows a capacity.

// fitEnds returns what pops and trims have left unused. The ends of a long list keep their room for the next pushes.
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

// fit copies block i if more than a third of its memory, and more than so many bytes besides, is unused.
func (l *List) fit(i, spare int) {
	b := l.blocks()[i]
	size := b.size()
	if cap(b.buf) <= size+size/2+spare+2*room.Negligible {
		return
	}
	buf := append(make([]byte, packHead, packHead+size+size/8), b.buf[b.head:]...)
	l.blocks()[i] = &listBlock{token: l.token, buf: buf, head: packHead, n: b.n}
}

// fitAll fits the blocks between the ends. A list that has such blocks is never kept as bytes.
func (l *List) fitAll() {
	for i := 1; i < len(l.blocks())-1; i++ {
		l.fit(i, 0)
	}
}
