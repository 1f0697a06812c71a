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

// rows is a sparse array of rows of bytes, all of one size, that is copied on write. Rows lie in blocks, and pages
// point to blocks. A clone copies only the list of pages: one entry for 8 MB of large blocks.
//
// A block is dense, with each row at its place, or packed, with only the rows that are live (rows_packed.go). A block
// is packed when it wastes more than an eighth of its memory, so memory follows the number of live rows, wherever they
// are. The form of a block depends on its history, and no result shows it.
//
// A search reads nothing of a page but its pointers, so that these fit into the processor's cache for a million vectors
// and only the row itself is a miss.
type rows struct {
	size       int    // bytes of a row: a multiple of 8
	reciprocal uint64 // divides by perBlock
	perBlock   uint32 // rows of a block
	end        uint32 // the method at accepts all row numbers below end
	live       uint32 // the number of live rows
	open       uint32 // the block that was last made dense. It is expected to fill, so it may waste more
	pages      []rowPage
}

type rowPage struct {
	blocks []unsafe.Pointer
	fills  []blockFill
	owned  [rowPageBlocks / 64]uint64 // a bit for each block that no clone shares
	isOwn  bool                       // no clone shares blocks and fills
}

// blockFill counts the rows of a block that have memory (stored) and that are in use (live). A dense block stores a
// prefix of its rows, which includes all its rows below rows.end.
type blockFill struct{ stored, live uint16 }

// isLive is a callback that reports whether a row is in use. The owner of a rows array already tracks this, so the
// array keeps only counts.
type isLive func(row uint32) bool

func newRows(size, blockBytes int) rows {
	perBlock := max(1, blockBytes/max(size, 1))
	return rows{size: size, perBlock: uint32(perBlock), reciprocal: math.MaxUint64 / uint64(perBlock)}
}

// locate returns the block of a row, and its place in there.
func (r *rows) locate(row uint32) (block, place uint32) {
	quotient, _ := bits.Mul64(uint64(row)+1, r.reciprocal)
	return uint32(quotient), row - uint32(quotient)*r.perBlock
}

func (r *rows) block(block uint32) unsafe.Pointer {
	return r.pages[block/rowPageBlocks].blocks[block%rowPageBlocks]
}

func (r *rows) fill(block uint32) *blockFill {
	return &r.pages[block/rowPageBlocks].fills[block%rowPageBlocks]
}

// at returns the address of a row below end, for reading. A row without memory reads as zeros.
func (r *rows) at(row uint32) unsafe.Pointer {
	block, place := r.locate(row)
	p := r.block(block)
	if isPacked(p) {
		return r.packedRow(p, place)
	}
	return unsafe.Add(p, int(place)*r.size)
}

// run returns the address of any row, and how many rows lie in one piece from there. The address is nil if they have
// no memory.
func (r *rows) run(row uint32) (unsafe.Pointer, int) {
	block, place := r.locate(row)
	if row >= r.end {
		return nil, int(r.perBlock - place)
	}
	p := r.block(block)
	if isPacked(p) {
		return r.packedRun(p, place)
	}
	if stored := uint32(r.fill(block).stored); place < stored {
		return unsafe.Add(p, int(place)*r.size), int(stored - place)
	}
	return nil, int(r.perBlock - place)
}

// change returns the address of a row that has memory, for writing.
func (r *rows) change(row uint32) unsafe.Pointer {
	block, _ := r.locate(row)
	if page, i := &r.pages[block/rowPageBlocks], block%rowPageBlocks; page.owned[i/64]>>(i%64)&1 == 0 {
		r.setBlock(block, r.copyOf(block), uint32(r.fill(block).stored))
	}
	return r.at(row)
}

// put returns the address of a row for writing. If isNew is true, it first adds the row.
func (r *rows) put(row uint32, isNew bool, has isLive) unsafe.Pointer {
	if isNew {
		return r.add(row, has)
	}
	return r.change(row)
}

// add makes a row live, and returns its address for writing. The row is zero, or has what it had before its removal.
func (r *rows) add(row uint32, has isLive) unsafe.Pointer {
	block, place := r.locate(row)
	r.extend(row+1, block, has)
	r.ownPage(block)

	fill := r.fill(block)
	fill.live++
	r.live++

	if !storesPlace(r.block(block), *fill, place) {
		r.makeRoom(block, func(other uint32) bool { return other == row || has(other) })
	}
	return r.change(row)
}

// storesPlace reports whether the block at p, which has the given fill, has memory for the row at a place.
func storesPlace(p unsafe.Pointer, fill blockFill, place uint32) bool {
	if isPacked(p) {
		return packedHas(p, place)
	}
	return place < uint32(fill.stored)
}

// makeRoom rebuilds a block that lacks memory for a row. In a small array, a block grows by an eighth of the array.
func (r *rows) makeRoom(block uint32, has isLive) {
	spare := r.live / 8
	room := min(r.perBlock, r.end-block*r.perBlock+spare)
	if room > uint32(r.fill(block).live)+spare {
		r.pack(block, has)
		return
	}
	before := r.open
	r.unpack(block, room)
	r.open = block
	r.trim(before, has)
}

// remove releases a row. REQUIRES: has(row) is already false.
func (r *rows) remove(row uint32, has isLive) {
	block, _ := r.locate(row)
	r.ownPage(block)
	r.fill(block).live--
	r.live--
	r.trim(block, has)
	r.trim(r.open, has)
}

// trim packs a block that wastes too much.
func (r *rows) trim(block uint32, has isLive) {
	fill := r.fill(block)
	allowed := uint32(fill.stored / 8)
	if block == r.open {
		allowed = max(allowed, r.live/4+1)
	}
	if uint32(fill.stored-fill.live) > allowed {
		r.pack(block, has)
	}
}

// reserve extends the array so that every row below end can be read.
func (r *rows) reserve(end uint32, has isLive) { r.extend(end, math.MaxUint32, has) }

// extend raises r.end to end. If the previous last block is dense and too short for the new end, extend packs it,
// unless it is block number callers, which the caller rebuilds itself.
func (r *rows) extend(end, callers uint32, has isLive) {
	if end <= r.end {
		return
	}

	next := uint32(0)
	if r.end > 0 {
		last, _ := r.locate(r.end - 1)
		isShort := uint32(r.fill(last).stored) < min(r.perBlock, end-last*r.perBlock)
		next = last + 1
		if isShort && last != callers && !isPacked(r.block(last)) {
			r.pack(last, has)
		}
	}

	r.end = end
	for last, _ := r.locate(end - 1); next <= last; next++ {
		if next%rowPageBlocks == 0 {
			r.pages = append(r.pages, rowPage{})
		}
		page := r.ownPage(next)
		page.blocks, page.fills = append(page.blocks, emptyBlock()), append(page.fills, blockFill{})
	}
}

// ownPage returns the page of a block, to be changed.
func (r *rows) ownPage(block uint32) *rowPage {
	page := &r.pages[block/rowPageBlocks]
	if !page.isOwn {
		page.blocks = slices.Clone(page.blocks)
		page.fills = slices.Clone(page.fills)
		page.isOwn = true
	}
	return page
}

// setBlock replaces a block by one that no clone shares.
func (r *rows) setBlock(block uint32, p unsafe.Pointer, stored uint32) {
	page, i := r.ownPage(block), block%rowPageBlocks
	page.blocks[i], page.fills[i].stored = p, uint16(stored)
	page.owned[i/64] |= 1 << (i % 64)
}

// clone returns a copy that shares all blocks. It writes to r only if r was changed since its last clone.
func (r *rows) clone() rows {
	for i := range r.pages {
		if page := &r.pages[i]; page.isOwn {
			page.isOwn = false
			clear(page.owned[:])
		}
	}
	c := *r
	c.pages = slices.Clone(r.pages)
	return c
}
