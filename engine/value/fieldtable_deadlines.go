package value

import (
	"encoding/binary"

	"github.com/laurocaetano/foxtail/engine/internal/room"
)

// A table with many deadlines keeps each in a trailer behind the field's entry, so that they need no index of their
// own. A segment gets trailers, for all its entries, with its first deadline. Trailers are not part of the table's
// snapshot form or of its accounted memory.

const trailerSize = 6

// trailerAt returns the bytes that hold the deadline of the entry at an offset. The result is empty if the segment
// stores no deadlines.
func (s *segment) trailerAt(offset uint32) []byte {
	end := int(offset) + s.entrySize(offset)
	return s.data[end-int(s.trailer) : end]
}

// endEntry appends a zero deadline after the entry just written, if the segment stores deadlines.
func (s *segment) endEntry() {
	if s.trailer > 0 {
		s.data = append(s.data, 0, 0, 0, 0, 0, 0)
	}
}

// deadline returns the deadline of entry i of the index, or 0.
func (s *segment) deadline(i int) int64 {
	if s.trailer == 0 {
		return 0
	}
	b := s.trailerAt(uint32(s.index[i]))
	return int64(binary.LittleEndian.Uint32(b)) | int64(binary.LittleEndian.Uint16(b[4:]))<<32
}

// deadline returns the deadline that swapDeadline has given to a field, or 0.
func (t *fieldTable) deadline(field []byte) int64 {
	if t.isFlat() {
		return 0
	}
	hash := hashField(t.seed, field)
	s := t.dir[t.place(hash)]
	if i, _, found := s.find(hash, field); found {
		return s.deadline(i)
	}
	return 0
}

// swapDeadline sets the deadline of a field, if the table has the field, and returns the previous deadline.
func (t *fieldTable) swapDeadline(field []byte, unixMs int64) (old int64, found bool) {
	if t.staged {
		t.settle()
	}
	if t.isFlat() {
		// A flat table has no room for deadlines.
		t.unfold()
	}

	hash := hashField(t.seed, field)
	at := t.place(hash)
	i, _, found := t.dir[at].find(hash, field)
	if !found {
		return 0, false
	}

	if old = t.dir[at].deadline(i); old != unixMs {
		s := t.mutable(at)
		if s.trailer == 0 {
			s.addTrailers()
		}
		// The trailer after the entry holds the deadline as a 48-bit little-endian number.
		b := s.trailerAt(uint32(s.index[i]))
		binary.LittleEndian.PutUint32(b, uint32(unixMs))
		binary.LittleEndian.PutUint16(b[4:], uint16(unixMs>>32))
	}
	return old, true
}

func (s *segment) addTrailers() {
	old := *s
	s.data = room.Copy(nil, len(s.data)-s.dead+trailerSize*len(s.index))
	s.trailer, s.dead, s.big = trailerSize, 0, nil
	for i, x := range s.index {
		s.index[i] = x>>32<<32 | uint64(s.take(&old, uint32(x)))
	}
}
