// Package intset keeps a small set of integers in one byte string, in Redis' own layout: the width of a number (2, 4
// or 8) and the count, 4 bytes each, then the numbers in ascending order, all little endian. The width only grows.
package intset

import (
	"encoding/binary"

	"github.com/laurocaetano/foxtail/engine/internal/room"
)

// head is the size of the width and the count.
const head = 8

// New starts an empty set in buf, which it overwrites.
func New(buf []byte) []byte {
	return append(buf[:0], 2, 0, 0, 0, 0, 0, 0, 0)
}

func Width(p []byte) int { return int(p[0]) }

// Len returns the number of members.
func Len(p []byte) int { return int(binary.LittleEndian.Uint32(p[4:])) }

// At returns member number i in ascending order.
func At(p []byte, i int) int64 {
	switch p[0] {
	case 2:
		return int64(int16(binary.LittleEndian.Uint16(p[head+2*i:])))
	case 4:
		return int64(int32(binary.LittleEndian.Uint32(p[head+4*i:])))
	}
	return int64(binary.LittleEndian.Uint64(p[head+8*i:]))
}

func put(p []byte, width, i int, v int64) {
	switch width {
	case 2:
		binary.LittleEndian.PutUint16(p[head+2*i:], uint16(v))
	case 4:
		binary.LittleEndian.PutUint32(p[head+4*i:], uint32(v))
	default:
		binary.LittleEndian.PutUint64(p[head+8*i:], uint64(v))
	}
}

// find returns the place of v, or the place where it would go.
func find(p []byte, v int64) (i int, found bool) {
	n := Len(p)
	if n == 0 || v > At(p, n-1) {
		return n, false
	}
	for ; n > 1; n -= n / 2 { // without a branch on the comparison, which the processor could not predict
		below := 0
		if At(p, i+n/2-1) < v {
			below = 1
		}
		i += n / 2 & -below
	}
	return i, At(p, i) == v
}

// FindNear is find, and is faster if v belongs at the place near or just after it. So looking up the
// members of another intset takes linear time.
func FindNear(p []byte, v int64, near int) (i int, found bool) {
	if n := Len(p); near <= n && (near == 0 || At(p, near-1) < v) {
		for i = near; i < min(near+4, n); i++ {
			if there := At(p, i); there >= v {
				return i, there == v
			}
		}
	}
	return find(p, v)
}

func WidthOf(v int64) int {
	switch {
	case v == int64(int16(v)):
		return 2
	case v == int64(int32(v)):
		return 4
	}
	return 8
}

// Add adds v in place. It returns the set, which may have moved, and whether v is new.
func Add(p []byte, v int64) ([]byte, bool) {
	i, found := find(p, v)
	if found {
		return p, false
	}
	if width := WidthOf(v); width > Width(p) {
		p = Widen(p, width)
	}
	width := Width(p)
	p = room.OpenGap(p, head+width*i, 0, width)
	put(p, width, i, v)
	binary.LittleEndian.PutUint32(p[4:], uint32(Len(p)+1))
	return p, true
}

func Widen(p []byte, width int) []byte {
	n, old := Len(p), Width(p)
	p = room.OpenGap(p, len(p), 0, n*(width-old))
	for i := n - 1; i >= 0; i-- { // from the end: no number is overwritten unread
		put(p, width, i, At(p, i))
	}
	p[0] = byte(width)
	return p
}

// Remove removes v in place. It returns the set, and whether v was there.
func Remove(p []byte, v int64) ([]byte, bool) {
	i, found := find(p, v)
	if !found {
		return p, false
	}
	return removeAt(p, i), true
}

func removeAt(p []byte, i int) []byte {
	width := Width(p)
	p = room.OpenGap(p, head+width*i, width, 0)
	binary.LittleEndian.PutUint32(p[4:], uint32(Len(p)-1))
	return p
}

// Check reports whether p is a well-formed intset.
func Check(p []byte) bool {
	if len(p) < head {
		return false
	}

	width, n := binary.LittleEndian.Uint32(p), uint64(binary.LittleEndian.Uint32(p[4:]))
	isKnownWidth := width == 2 || width == 4 || width == 8
	if !isKnownWidth || uint64(len(p)) != head+n*uint64(width) {
		return false
	}

	for i := 1; i < int(n); i++ {
		if At(p, i-1) >= At(p, i) {
			return false
		}
	}
	return true
}
