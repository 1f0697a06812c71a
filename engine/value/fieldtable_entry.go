package value

import (
	"bytes"
	"encoding/binary"
	"slices"
)

// Reading and finding the entries of a segment.

// entry reads the entry at an offset.
// The layout is uvarint(len(field)+1), field, uvarint(len(value)), value. A first byte of zero is instead followed by a
// 4-byte index into s.big.
func (s *segment) entry(offset uint32) (field, value []byte) {
	b := s.data[offset:]
	if b[0] == 0 {
		e := &s.big[binary.LittleEndian.Uint32(b[1:])]
		return e.field, e.value
	}

	n, w := uint64(b[0]), 1
	if n >= 0x80 {
		n, w = binary.Uvarint(b)
	}
	field, b = b[w:w+int(n)-1:w+int(n)-1], b[w+int(n)-1:]

	n, w = uint64(b[0]), 1
	if n >= 0x80 {
		n, w = binary.Uvarint(b)
	}
	return field, b[w : w+int(n) : w+int(n)]
}

// entrySize is how many bytes of data the entry at an offset takes.
func (s *segment) entrySize(offset uint32) int {
	b := s.data[offset:]
	if b[0] == 0 {
		return 5 + int(s.trailer)
	}
	if n := int(b[0]); n < 0x80 && b[n] < 0x80 {
		return n + 1 + int(b[n]) + int(s.trailer)
	}
	n, w := binary.Uvarint(b)
	size := w + int(n) - 1
	n, w = binary.Uvarint(b[size:])
	return size + w + int(n) + int(s.trailer)
}

// sizeOf returns the number of bytes of s.data that the entries listed in index occupy.
func (s *segment) sizeOf(index []uint64) (size int) {
	for _, x := range index {
		size += s.entrySize(uint32(x))
	}
	return size
}

// lower returns the place of the first entry whose hash is at least hash. Hashes are spread evenly, so the search
// starts where the hash is expected, and usually reads one cache line.
func (s *segment) lower(hash uint32) int {
	index, least := s.index, uint64(hash)<<32
	if len(index) > segmentMax {
		i, _ := slices.BinarySearch(index, least)
		return i
	}
	i := int(uint64(hash<<(s.depth&31)) * uint64(len(index)) >> 32)
	for i < len(index) && index[i] < least {
		i++
	}
	for i > 0 && index[i-1] >= least {
		i--
	}
	return i
}

// find returns the place of a field in index, or the place where it would go.
func (s *segment) find(hash uint32, field []byte) (i int, value []byte, found bool) {
	for i = s.lower(hash); i < len(s.index) && uint32(s.index[i]>>32) == hash; i++ {
		f, v := s.entry(uint32(s.index[i]))
		if string(f) == string(field) {
			return i, v, true
		}
		if bytes.Compare(f, field) > 0 {
			break
		}
	}
	return i, nil, false
}
