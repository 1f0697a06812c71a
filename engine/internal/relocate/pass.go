package relocate

import (
	"slices"
	"unsafe"
)

const (
	// regionBytes is the size of the address ranges that a pass empties. A span that crosses the border of a region is
	// emptied only in part, so a region is much larger than a span.
	regionBytes = 256 << 10
	// Phases is the number of passes that together empty all regions.
	Phases = 16
	// sharedSpanMax is the largest size in bytes that Go's allocator packs together with other allocations into one
	// block of memory, which Go calls a span. A larger allocation has its own span, and leaves no hole when it is
	// freed, so a pass does not move it.
	sharedSpanMax = 32 << 10
)

// Pass is one walk over the data. The zero value is the first pass.
type Pass struct {
	phase uintptr
	// plugs keeps the slots of the emptied regions allocated until the pass ends. The allocator would otherwise offer
	// the same slots again after each collection.
	plugs []unsafe.Pointer
}

// Next ends the pass, so that the collector can free the emptied spans, and makes p the following pass.
func (p *Pass) Next() { *p = Pass{phase: (p.phase + 1) % Phases} }

// Unplug releases the memory that the pass holds, which includes the originals of all copies. The pass may continue,
// but may have to reject the same slots again.
func (p *Pass) Unplug() { p.plugs = nil }

func (p *Pass) empties(at unsafe.Pointer) bool { return uintptr(at)/regionBytes%Phases == p.phase }

// Slice returns s, or a copy with the same length and capacity if the pass empties the region of s.
func Slice[T any](p *Pass, s []T) []T {
	if !p.empties(unsafe.Pointer(unsafe.SliceData(s))) {
		return s
	}
	return copyOut(p, s)
}

// copyOut copies s to a region that the pass does not empty. The allocator chooses the place, so copyOut allocates
// until the place is right. A rejected slot becomes a plug, so it is not offered again.
func copyOut[T any](p *Pass, s []T) []T {
	switch size := uintptr(cap(s)) * unsafe.Sizeof(s[0]); {
	case size == 0: // An empty part of an allocation keeps the whole allocation alive.
		return slices.Clone(s)
	case size > sharedSpanMax:
		return s
	}
	moved := s
	for p.empties(unsafe.Pointer(unsafe.SliceData(moved))) {
		p.plugs = append(p.plugs, unsafe.Pointer(unsafe.SliceData(moved)))
		moved = make([]T, len(s), cap(s))
	}
	copy(moved, s)
	return moved
}

// Pointer returns x, or a shallow copy if the pass empties the region of x. x may be nil.
func Pointer[T any](p *Pass, x *T) *T {
	if x == nil || !p.empties(unsafe.Pointer(x)) {
		return x
	}
	return &copyOut(p, unsafe.Slice(x, 1))[0]
}

// Moves reports whether the pass empties the region of s.
func (p *Pass) Moves(s string) bool { return p.empties(unsafe.Pointer(unsafe.StringData(s))) }

// String returns s, or a copy if the pass empties the region of s.
func String(p *Pass, s string) string {
	b := Slice(p, unsafe.Slice(unsafe.StringData(s), len(s)))
	return unsafe.String(unsafe.SliceData(b), len(b))
}
