package vectors

import (
	"iter"
	"math/bits"
	"slices"
	"unsafe"
)

const (
	levelBits = 4 // each level has a sixteenth of the slots of the level below
	levels    = 6

	// twinLayer is an extra layer outside the HNSW hierarchy. It chains duplicate vectors ("twins") to the equal
	// vector in the graph; see linker.joinTwin.
	twinLayer = levels
	layers    = levels + 1

	listsPerPage = 4 // few, as new links change lists all over the graph, and each change may copy a page
)

// levelOf returns the highest graph level on which a slot has links. Of every 16 consecutive slots on a level, exactly
// one is also on the next level. A hash chooses that slot, because clients may add their vectors in a regular pattern.
func levelOf(slot uint32) int {
	level := 0
	for ; level < levels-1; level++ {
		place := slot % (1 << levelBits)
		slot >>= levelBits
		mixed := (slot + uint32(level+1)<<28 + 1) * 0x9e3779b1
		if mixed = (mixed ^ bits.RotateLeft32(mixed, 17)) * 0x85ebca6b; mixed>>(32-levelBits) != place {
			break
		}
	}
	return level
}

// isOn reports whether a slot may have links in a layer.
func isOn(layer int, slot uint32) bool { return layer == twinLayer || levelOf(slot) >= layer }

// layersOf returns the layers in which a slot may have links.
func layersOf(slot uint32) iter.Seq[int] {
	return func(yield func(int) bool) {
		for level := range levelOf(slot) + 1 {
			if !yield(level) {
				return
			}
		}
		yield(twinLayer)
	}
}

// lists stores the adjacency lists of one graph layer. Each list is stored as its length followed by its links, so
// that it fills whole cache lines.
type lists struct {
	pages paged[uint32]
	width uint32 // the uint32 values per list, including the length
	shift uint8  // turns a slot into the number of its list
}

// most returns the maximum number of links in a list.
func (l *lists) most() int { return int(l.width) - 1 }

// address returns where the list of a slot begins, or nil.
func (l *lists) address(slot uint32) unsafe.Pointer {
	n := slot >> (l.shift % 32)
	page := l.pages.find(n / listsPerPage)
	if page == nil {
		return nil
	}
	return unsafe.Add(unsafe.Pointer(page), 4*(n%listsPerPage*l.width))
}

// of returns the links of a slot, for reading until the next change.
func (l *lists) of(slot uint32) []uint32 { return listAt(l.address(slot)) }

func listAt(address unsafe.Pointer) []uint32 {
	list := (*uint32)(address)
	if list == nil {
		return nil
	}
	return unsafe.Slice(list, *list+1)[1:]
}

// set truncates a slot's list to its first keep links, and appends the links in added. The result must fit in the
// list.
func (l *lists) set(slot uint32, keep int, added []uint32) {
	had := len(l.of(slot))
	if keep = min(keep, had); keep == had && len(added) == 0 {
		return
	}
	n := slot >> l.shift
	list := l.pages.change(n/listsPerPage, listsPerPage*int(l.width))[n%listsPerPage*l.width:][:l.width]
	if list[0] = uint32(keep + copy(list[1+keep:], added)); list[0] == 0 {
		l.dropIfEmpty(n / listsPerPage)
	}
}

// dropIfEmpty frees a page if none of its lists has a link. A restored index has no such page either, and a walk treats
// a list without a page differently from an empty one.
func (l *lists) dropIfEmpty(page uint32) {
	for list := range slices.Chunk(unsafe.Slice(l.pages.find(page), listsPerPage*l.width), int(l.width)) {
		if list[0] > 0 {
			return
		}
	}
	l.pages.drop(page)
}
