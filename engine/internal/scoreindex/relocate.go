package scoreindex

import (
	"unsafe"

	"github.com/laurocaetano/foxtail/engine/internal/relocate"
)

// These methods change nothing but addresses. They also write to the buckets that an index shares with its clones, so
// no other goroutine may read a clone.

// Relocate moves the buckets to defragment the heap.
func (x *Index) Relocate(p *relocate.Pass) {
	x.buckets = relocate.Slice(p, x.buckets)
	for i, b := range x.buckets {
		b.entries = relocate.Slice(p, b.entries)
		x.buckets[i] = relocate.Pointer(p, b)
	}
}

// Share makes the member at a spot refer to a copy of its string.
func (x *Index) Share(at Spot, member string) {
	x.buckets[at.place].entries[at.i].text = unsafe.StringData(member)
}
