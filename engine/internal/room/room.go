// Package room sizes the buffers of collections. The built-in append doubles a small slice, which suits a temporary
// buffer, but wastes a third of the memory of buffers that stay.
package room

import (
	"math/bits"
	"slices"
	"unsafe"
)

// Copy returns a copy of b with room for n more bytes. The capacity includes the padding of the allocator.
func Copy(b []byte, n int) []byte {
	if n == 0 {
		return slices.Clone(b)
	}
	return append(slices.Grow([]byte(nil), len(b)+n), b...)
}

// Grow returns b, or a larger copy if b has no room for n more bytes.
func Grow(b []byte, n int) []byte {
	if cap(b)-len(b) >= n {
		return b
	}
	return Copy(b, max(n, Spare(len(b))))
}

// GrowTightly is Grow with less spare room, for a buffer whose insertions move its contents anyway.
func GrowTightly(b []byte, n int) []byte {
	if cap(b)-len(b) >= n {
		return b
	}
	return Copy(b, n+len(b)/8)
}

// Spare returns the room that a growing buffer of this size gets. The share of a small buffer is larger, because the
// allocation costs more than the copy there.
func Spare(size int) int { return size/4 + min(size/2, 128) }

// Negligible is the unused capacity that is never worth a copy.
const Negligible = 128

// Fitted returns b, or a copy if removals have left more than half of its capacity unused.
func Fitted(b []byte) []byte {
	if cap(b) > 2*len(b)+Negligible {
		return append(make([]byte, 0, len(b)+len(b)/8), b...)
	}
	return b
}

// Trim returns b, or a smaller copy if more than an eighth of its capacity is unused.
func Trim(b []byte) []byte {
	if cap(b)-len(b) <= cap(b)/8+16 {
		return b
	}
	return slices.Clone(b)
}

// OpenGap replaces the del bytes at pos by gap bytes, whose contents are undefined.
func OpenGap(b []byte, pos, del, gap int) []byte {
	old := len(b)
	switch d := gap - del; {
	case d > 0:
		if cap(b) >= old+d {
			b = b[:old+d]
		} else {
			b = append(b, make([]byte, d)...)
		}
		copy(b[pos+gap:], b[pos+del:old])
	case d < 0:
		copy(b[pos+gap:], b[pos+del:])
		b = b[:old+d]
	}
	return b
}

// Allocated estimates the heap memory of an allocation of n bytes. The result does not depend on the Go version, so
// replicas agree on it.
func Allocated(n int) int {
	switch {
	case n <= 24:
		return (n + 7) &^ 7
	case n <= 512:
		step := 1 << max(4, bits.Len(uint(n-1))-4)
		return (n + step - 1) &^ (step - 1)
	}
	return n + min(n/16, 4096)
}

// Small holds a byte slice with a capacity below 4 GiB in two words instead of three. The zero value is empty.
type Small struct {
	data     *byte
	len, cap uint32
}

// SmallOf returns a Small that refers to the memory of b.
func SmallOf(b []byte) Small { return Small{unsafe.SliceData(b), uint32(len(b)), uint32(cap(b))} }

// Bytes returns the slice that SmallOf was given.
func (s Small) Bytes() []byte { return unsafe.Slice(s.data, s.cap)[:s.len] }
