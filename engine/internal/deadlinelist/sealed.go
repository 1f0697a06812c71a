package deadlinelist

import (
	"encoding/binary"
	"unsafe"

	"github.com/laurocaetano/foxtail/engine/internal/relocate"
	"github.com/laurocaetano/foxtail/engine/internal/room"
)

// Sealed holds a small packed collection, its deadlines and their accounted memory in one allocation. It takes only one
// word, because the buffer begins with four numbers: its capacity, its length, the end of the collection, and the
// accounted memory.
type Sealed struct{ head *[sealedHead]byte }

const (
	numberBits = 12
	numberMax  = 1<<numberBits - 1
	sealedHead = 4 * numberBits / 8
)

// SealedMax is the largest SealedSize. Each change copies the whole buffer, and a larger collection would save little.
const SealedMax = 2048

// SealedSize returns the length of the buffer for these parts.
func SealedSize(pack, deadlines []byte) int { return sealedHead + len(pack) + len(deadlines) }

func (s Sealed) numbers() uint64 {
	return uint64(binary.LittleEndian.Uint32(s.head[:])) | uint64(binary.LittleEndian.Uint16(s.head[4:]))<<32
}

// Set copies the parts into s. REQUIRES: they are not in s, and neither their size nor accounted exceeds SealedMax.
func (s *Sealed) Set(pack, deadlines []byte, accounted int) {
	var b []byte
	if s.head != nil {
		b = unsafe.Slice(&s.head[0], s.numbers()&numberMax)
	}
	size, end := SealedSize(pack, deadlines), sealedHead+len(pack)
	// Reuse the old buffer, unless it is too small or would waste more than about a quarter of the size.
	if size > cap(b) || cap(b) > size+size/4+64 {
		b = room.Copy(nil, size)
	}
	b = b[:size]

	// The six bytes of the head hold four numbers of numberBits each. From the lowest bits, these are the capacity, the
	// length, the end of pack, and the accounted memory.
	n := uint64(min(cap(b), numberMax)|size<<numberBits) | uint64(end|accounted<<numberBits)<<(2*numberBits)
	binary.LittleEndian.PutUint32(b, uint32(n))
	binary.LittleEndian.PutUint16(b[4:], uint16(n>>32))

	copy(b[sealedHead:], pack)
	copy(b[end:], deadlines)
	s.head = (*[sealedHead]byte)(b)
}

// Relocate moves the buffer to defragment the heap. REQUIRES: Set has been called.
func (s *Sealed) Relocate(p *relocate.Pass) {
	s.head = (*[sealedHead]byte)(relocate.Slice(p, unsafe.Slice(&s.head[0], s.numbers()&numberMax)))
}

// Parts returns the arguments of the last Set. The slices are valid until the next Set.
func (s Sealed) Parts() (pack, deadlines []byte, accounted int) {
	n := s.numbers()
	b, end := unsafe.Slice(&s.head[0], n>>numberBits&numberMax), n>>(2*numberBits)&numberMax
	return b[sealedHead:end:end], b[end:], int(n >> (3 * numberBits))
}
