package vectors

import (
	"math"
	"math/bits"
	"slices"
	"unsafe"
)

const (
	// The sizes of blocks are size classes of Go's allocator, which rows fill up to less than one row.
	largeRowBlock = 32 << 10
	smallRowBlock = 4 << 10

	rowPageBlocks = 256
)

// rows is an array of rows of bytes, all of one size, that is copied on write. Rows lie in blocks, and pages point to
// blocks. A clone copies only the list of pages: one entry for 8 MB of large blocks.
//
// A page holds nothing but pointers, so that all pages of a million vectors fit into the processor's cache and only
// the row itself is a miss.
type rows struct {
	size       int    // bytes of a row: a multiple of 8
	perBlock   uint32 // rows of a block
	firstRows  uint32 // rows of block 0, which grows by doubling so that small sets stay small
	reciprocal uint64 // divides by perBlock
	pages      []rowPage
}

type rowPage struct {
	blocks []unsafe.Pointer // nil: no row of this block was written
	// owned has a bit for each block that no clone shares. With any bit set, no clone shares the list either.
	owned [rowPageBlocks / 64]uint64
}

func (p *rowPage) isShared() bool { return p.owned == [len(p.owned)]uint64{} }

func newRows(size, blockBytes int) rows {
	perBlock := max(1, blockBytes/max(size, 1))
	return rows{size: size, perBlock: uint32(perBlock), reciprocal: math.MaxUint64 / uint64(perBlock)}
}

// locate returns the block of a row, and its place in there.
func (r *rows) locate(row uint32) (block, place uint32) {
	quotient, _ := bits.Mul64(uint64(row)+1, r.reciprocal)
	return uint32(quotient), row - uint32(quotient)*r.perBlock
}

// at returns the address of a row that was written.
func (r *rows) at(row uint32) unsafe.Pointer {
	block, place := r.locate(row)
	return unsafe.Add(r.pages[block/rowPageBlocks].blocks[block%rowPageBlocks], int(place)*r.size)
}

// run returns the address of any row, and how many rows lie in one piece from there. The address is nil if they have
// no memory.
func (r *rows) run(row uint32) (unsafe.Pointer, int) {
	block, place := r.locate(row)
	page, i := int(block/rowPageBlocks), int(block%rowPageBlocks)
	if page >= len(r.pages) || i >= len(r.pages[page].blocks) || r.pages[page].blocks[i] == nil ||
		place >= r.rowsOf(block) {
		return nil, int(r.perBlock - place)
	}
	return r.at(row), int(r.rowsOf(block) - place)
}

func (r *rows) rowsOf(block uint32) uint32 {
	if block == 0 {
		return r.firstRows
	}
	return r.perBlock
}

// change returns the address of a row that no clone shares. A new row is zero.
func (r *rows) change(row uint32) unsafe.Pointer {
	block, place := r.locate(row)
	for len(r.pages) <= int(block/rowPageBlocks) {
		r.pages = append(r.pages, rowPage{})
	}
	page, i := &r.pages[block/rowPageBlocks], block%rowPageBlocks
	had := r.rowsOf(block)
	if page.owned[i/64]>>(i%64)&1 != 0 && place < had {
		return r.at(row)
	}
	if page.isShared() {
		page.blocks = slices.Clone(page.blocks)
	}
	for len(page.blocks) <= int(i) {
		page.blocks = append(page.blocks, nil)
	}
	if place >= had {
		r.firstRows = min(r.perBlock, 1<<bits.Len32(place))
	}
	words := make([]uint64, int(r.rowsOf(block))*r.size/8)
	if old := page.blocks[i]; old != nil {
		copy(words, unsafe.Slice((*uint64)(old), int(had)*r.size/8))
	}
	page.blocks[i] = unsafe.Pointer(&words[0])
	page.owned[i/64] |= 1 << (i % 64)
	return r.at(row)
}

// clone returns a copy that shares all blocks. It writes to r only if r was changed since its last clone.
func (r *rows) clone() rows {
	for i := range r.pages {
		if page := &r.pages[i]; !page.isShared() {
			clear(page.owned[:])
		}
	}
	c := *r
	c.pages = slices.Clone(r.pages)
	return c
}
