package nameindex

import (
	"bytes"
	"slices"

	"github.com/laurocaetano/foxtail/engine/internal/room"
)

const (
	NamesPerBlock = 64
	blocksPerPage = 128
	namesPerPage  = NamesPerBlock * blocksPerPage

	// nameInlineMax is the length up to which a name is in the text of its block. It bounds what a change of a block
	// copies.
	nameInlineMax = 255
)

// slotNames has the name of each slot of a vector set. The names of a block are one run of bytes, so that the collector
// follows no pointer for a name. Pages and blocks are copy-on-write.
type slotNames struct {
	pages []*namePage
}

type namePage struct {
	owner  *cowToken
	blocks []*nameBlock // nil: all its names are empty
}

type nameBlock struct {
	owner *cowToken
	text  []byte
	long  *[NamesPerBlock][]byte // names above nameInlineMax, whose bytes never change; nil until there is one
	ends  [NamesPerBlock]uint16  // in text
}

func (b *nameBlock) span(i uint32) (from, to int) {
	if i > 0 {
		from = int(b.ends[i-1])
	}
	return from, int(b.ends[i])
}

// get returns the name of a slot, which is valid until the next set. REQUIRES: it has been set.
func (t *slotNames) get(slot uint32) []byte {
	b, i := t.pages[slot/namesPerPage].blocks[slot%namesPerPage/NamesPerBlock], slot%NamesPerBlock
	if b == nil {
		return nil
	}
	from, to := b.span(i)
	if from == to && b.long != nil {
		return b.long[i]
	}
	return b.text[from:to:to]
}

// set gives a slot a copy of a name.
func (t *slotNames) set(owner *cowToken, slot uint32, name []byte) {
	b, i := t.ownBlock(owner, slot), slot%NamesPerBlock
	if len(name) > nameInlineMax {
		if b.long == nil {
			b.long = new([NamesPerBlock][]byte)
		}
		b.long[i], name = bytes.Clone(name), nil
	} else if b.long != nil {
		b.long[i] = nil
		if !slices.ContainsFunc(b.long[:], func(name []byte) bool { return name != nil }) {
			b.long = nil
		}
	}

	// Short names are concatenated in b.text, so the ends of this name and all later names shift. If the name shrinks,
	// grown wraps around, and the addition subtracts.
	from, to := b.span(i)
	b.text = room.Fitted(slices.Replace(b.text, from, to, name...))
	for grown := uint16(len(name) - (to - from)); i < NamesPerBlock; i++ {
		b.ends[i] += grown
	}
	if len(b.text) == 0 && b.long == nil {
		t.pages[slot/namesPerPage].blocks[slot%namesPerPage/NamesPerBlock] = nil
	}
}

// ownBlock returns the block of a slot for writing. It first creates the block and its page if they are missing, or
// copies them if they have another owner (copy-on-write).
func (t *slotNames) ownBlock(owner *cowToken, slot uint32) *nameBlock {
	page := place(&t.pages, slot/namesPerPage)
	if *page == nil {
		*page = &namePage{owner: owner}
	} else if (*page).owner != owner {
		*page = &namePage{owner, slices.Clone((*page).blocks)}
	}
	block := place(&(*page).blocks, slot%namesPerPage/NamesPerBlock)
	if old := *block; old == nil {
		*block = &nameBlock{owner: owner}
	} else if old.owner != owner {
		*block = &nameBlock{owner: owner, text: bytes.Clone(old.text), ends: old.ends}
		if old.long != nil {
			long := *old.long
			(*block).long = &long
		}
	}
	return *block
}

// place returns element i of a list, which grows as far as needed.
func place[T any](list *[]T, i uint32) *T {
	if missing := int(i) + 1 - len(*list); missing > 0 {
		*list = append(*list, make([]T, missing)...)
	}
	return &(*list)[i]
}
