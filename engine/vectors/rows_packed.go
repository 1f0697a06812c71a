package vectors

import (
	"math/bits"
	"unsafe"
)

// packedWord records which of 32 consecutive rows a packed block stores. A packed block consists of its packedWords
// followed by the stored rows in order. Pointers to packed blocks are tagged by adding 1, which distinguishes them
// from dense blocks without a memory load.
type packedWord struct {
	places uint32 // a bit for each stored row
	before uint32 // how many rows of earlier words are stored
}

// zeros is shared read-only memory. It serves as the content of unallocated rows and as the header of empty packed
// blocks.
var zeros [(vectorHeadBytes + MaxDim) / 8]uint64

func emptyBlock() unsafe.Pointer { return unsafe.Add(unsafe.Pointer(&zeros), 1) }

func isPacked(p unsafe.Pointer) bool { return uintptr(p)&1 != 0 }

func packedWordAt(p unsafe.Pointer, place uint32) *packedWord {
	return (*packedWord)(unsafe.Add(p, int(place/32)*8-1))
}

func packedHas(p unsafe.Pointer, place uint32) bool {
	return packedWordAt(p, place).places>>(place%32)&1 != 0
}

// packedHeadBytes is the size of the words of a packed block.
func (r *rows) packedHeadBytes() int { return int(r.perBlock+31) / 32 * 8 }

func (r *rows) packedRow(p unsafe.Pointer, place uint32) unsafe.Pointer {
	if !packedHas(p, place) {
		return unsafe.Pointer(&zeros)
	}
	w := packedWordAt(p, place)
	rank := int(w.before) + bits.OnesCount32(w.places&(1<<(place%32)-1))
	return unsafe.Add(p, r.packedHeadBytes()-1+rank*r.size)
}

// packedRun returns the address of a row in the packed block p, and a count of contiguous rows starting there. If the
// row is not stored, it returns nil and a count of missing rows.
func (r *rows) packedRun(p unsafe.Pointer, place uint32) (unsafe.Pointer, int) {
	rest := packedWordAt(p, place).places >> (place % 32)
	if rest&1 != 0 {
		return r.packedRow(p, place), bits.TrailingZeros32(^rest)
	}
	return nil, min(bits.TrailingZeros32(rest), int(32-place%32), int(r.perBlock-place))
}

func newBlock(bytes int) unsafe.Pointer { return unsafe.Pointer(&make([]uint64, bytes/8)[0]) }

func copyBytes(to, from unsafe.Pointer, n int) {
	copy(unsafe.Slice((*byte)(to), n), unsafe.Slice((*byte)(from), n))
}

// copyOf returns a copy of a block, which must store at least one row.
func (r *rows) copyOf(block uint32) unsafe.Pointer {
	p := r.block(block)
	bytes := int(r.fill(block).stored) * r.size
	tag := 0
	if isPacked(p) {
		bytes, tag = bytes+r.packedHeadBytes(), 1
	}
	c := newBlock(bytes)
	copyBytes(c, unsafe.Add(p, -tag), bytes)
	return unsafe.Add(c, tag)
}

// pack replaces a block by a packed one with its live rows.
func (r *rows) pack(block uint32, has isLive) {
	old, fill := r.block(block), *r.fill(block)
	if fill.live == 0 {
		r.setBlock(block, emptyBlock(), 0)
		return
	}

	// Adding 1 tags the pointer as that of a packed block (see isPacked).
	p := unsafe.Add(newBlock(r.packedHeadBytes()+int(fill.live)*r.size), 1)
	n := uint32(0)
	for place := uint32(0); place < r.perBlock && n < uint32(fill.live); place++ {
		// One header word covers 32 rows. It has a bit for each stored row, and the number of stored rows before them.
		w := packedWordAt(p, place)
		row := block*r.perBlock + place
		if place%32 == 0 {
			w.before = n
		}
		if !has(row) {
			continue
		}

		w.places |= 1 << (place % 32)
		n++
		if storesPlace(old, fill, place) {
			copyBytes(r.packedRow(p, place), r.at(row), r.size)
		}
	}

	r.setBlock(block, p, n)
}

// unpack replaces a block with a dense block. places is the number of rows to allocate.
func (r *rows) unpack(block, places uint32) {
	old := r.block(block)
	p := newBlock(int(places) * r.size)
	if !isPacked(old) {
		copyBytes(p, old, int(r.fill(block).stored)*r.size)
	}
	for place := 0; isPacked(old) && place < int(places); {
		from, n := r.packedRun(old, uint32(place))
		if from != nil {
			copyBytes(unsafe.Add(p, place*r.size), from, n*r.size)
		}
		place += n
	}
	r.setBlock(block, p, places)
}
