package vectors

import (
	"math"
	"math/bits"
	"slices"
	"unsafe"

	"github.com/laurocaetano/foxtail/engine/vectors/kernel"
)

// beamItem is a vector with its distance to a query. Its bits hold the distance, the slot, and whether its links were
// followed, so that items sort by distance, and then by slot.
type beamItem uint64

const followed beamItem = 1

func newItem(distance float32, slot uint32) beamItem {
	b := math.Float32bits(distance)
	return beamItem(b^(uint32(int32(b)>>31)|1<<31))<<32 | beamItem(slot)<<1
}

func (it beamItem) slot() uint32 { return uint32(it) >> 1 }

func (it beamItem) distance() float32 {
	b := uint32(it >> 32)
	return math.Float32frombits(b ^ (uint32(int32(^b)>>31) | 1<<31))
}

const (
	// stride is the number of vectors whose links a walk follows at once. Most time goes by in waiting for memory, and
	// the processor can wait for many places together.
	stride = 4
	// shortBeam is the size up to which it is faster to rewrite all of a beam than to look for a place.
	shortBeam = 48
	// stepBytes is the overhead that a graph search is charged per visited vector, in addition to the vector's size,
	// in Meter units.
	stepBytes = 400
)

// graphSearch is a beam search that follows the graph's links toward a query. Successive searches reuse its memory.
//
// The graph has levels as in HNSW, with three differences. The level of a vector is a function of its slot. A walk has
// no single entry that could be removed: it compares all of Index.starts. And one beam serves all levels, so that no
// vector is compared twice; the upper levels follow only its first few.
type graphSearch struct {
	x     *Index
	query *Query
	meter Meter

	beam []beamItem // the nearest so far, in order
	size int        // the capacity of the beam

	seen      []uint64 // a bit for each slot
	visited   []uint32 // the slots in seen
	compared  int      // the number of entries in visited that have been compared
	distances []float32
	items     []beamItem

	work         int  // in the unit of a Meter, since the search got its query
	isEnded      bool // meter has aborted the search
	avoidsDoomed bool
}

// begin resets the search, and sets the capacity of its beam to size.
func (w *graphSearch) begin(size int) {
	w.forget()
	if words := int(w.x.slots/64) + 1; len(w.seen) < words {
		w.seen = make([]uint64, words+words/4)
	}
	w.beam = slices.Grow(w.beam[:0], size)
	w.size = size
}

// start seeds a search with the graph's entry points, using a beam of the given size. It returns the level at which
// the descent begins.
func (w *graphSearch) start(size int) (level int) {
	w.begin(size)
	starts := w.x.starts
	if len(starts) == 0 {
		return 0
	}
	w.visit(starts)
	w.compare()
	return levelOf(starts[len(starts)-1]) // all vectors of higher levels are starts
}

// forget empties seen, in a time that depends on the last walk and not on the index.
func (w *graphSearch) forget() {
	for _, slot := range w.visited {
		w.seen[slot/64] = 0
	}
	w.visited, w.compared = w.visited[:0], 0
}

// visit queues the slots that the search has not yet seen for the next call of compare. The loop is branch-free to
// avoid mispredictions.
func (w *graphSearch) visit(slots []uint32) {
	n, seen := len(w.visited), w.seen
	visited := slices.Grow(w.visited, len(slots))[:n+len(slots)]
	for _, slot := range slots {
		word := seen[slot/64]
		seen[slot/64] = word | 1<<(slot%64)
		visited[n] = slot
		n += int(^word >> (slot % 64) & 1)
	}
	w.visited = visited[:n]
}

// skip marks a slot as seen without computing its distance, and reports whether the slot was new. No slots may be
// queued for compare.
func (w *graphSearch) skip(slot uint32) bool {
	w.visit([]uint32{slot})
	isNew := len(w.visited) > w.compared
	w.compared = len(w.visited)
	return isNew
}

// compare computes the distances of the queued slots, and inserts those that are near enough into the beam. It returns
// the first beam position that changed.
func (w *graphSearch) compare() (changed int) {
	slots := w.visited[w.compared:]
	w.compared = len(w.visited)
	w.distances, w.items = resized(w.distances, len(slots)), resized(w.items, len(slots))
	w.x.store.Distances(w.query, slots, w.distances)
	w.charge(len(slots))

	limit := beamItem(math.MaxUint64)
	items := w.items
	n := 0
	if len(w.beam) == w.size {
		limit = w.beam[w.size-1]
	}
	for i, distance := range w.distances {
		// This filters without a branch: isBelow returns 1 or 0, so a rejected item is overwritten by the next.
		it := newItem(distance, slots[i])
		items[n] = it
		n += isBelow(it, limit)
	}

	least := beamItem(math.MaxUint64)
	for _, it := range items[:n] {
		if !w.avoidsDoomed || !w.x.doomed.has(it.slot()) {
			least = min(least, it)
			w.insert(it)
		}
	}
	return w.placeOf(least)
}

func (w *graphSearch) charge(vectors int) {
	work := w.x.stepCost(vectors)
	w.work += work
	w.isEnded = w.isEnded || !w.meter.allows(work)
}

// stepCost returns the work, in Meter units, of visiting the given number of vectors in a graph search.
func (x *Index) stepCost(vectors int) int { return x.store.ScanCost(vectors) + vectors*stepBytes }

// isBelow returns 1 if a is below b, and else 0.
func isBelow(a, b beamItem) int {
	_, borrow := bits.Sub64(uint64(a), uint64(b), 0)
	return int(borrow)
}

// placeOf returns the number of beam items that sort before the given item.
func (w *graphSearch) placeOf(it beamItem) (at int) {
	beam := w.beam
	if len(beam) == 0 {
		return 0
	}
	for n := len(beam); n > 1; n -= n / 2 {
		at += n / 2 & -isBelow(beam[at+n/2-1], it)
	}
	return at + isBelow(beam[at], it)
}

// insert puts an item into the beam, unless that is full of nearer ones.
func (w *graphSearch) insert(it beamItem) {
	if len(w.beam) < w.size {
		w.beam = append(w.beam, math.MaxUint64)
	}
	beam := w.beam
	if len(beam) <= shortBeam {
		before := beamItem(0)
		for i, old := range beam {
			beam[i], before = min(max(before, it), old), old
		}
	} else if it < beam[len(beam)-1] {
		at := w.placeOf(it)
		copy(beam[at+1:], beam[at:])
		beam[at] = it
	}
}

// walk runs the beam search on one level, until the neighbours of the nearest width vectors in the beam have all been
// visited.
func (w *graphSearch) walk(level, width int) {
	lists := &w.x.layers[level]
	// The bit followed marks an item whose neighbours were visited. Each level has its own links, so the bit is reset.
	for i := range w.beam {
		w.beam[i] &^= followed
	}

	// at is the first beam position that may still have to be followed. It moves back if compare inserts a nearer item.
	for at := 0; !w.isEnded; at = min(at, w.compare()) {
		var ahead [stride + 2]unsafe.Pointer // lists to follow now, and two that are likely to come next
		n, beam := 0, w.beam[:min(width, len(w.beam))]
		for i := at; i < len(beam) && n < len(ahead); i++ {
			if beam[i]&followed == 0 {
				if ahead[n] = lists.address(beam[i].slot()); ahead[n] == nil {
					continue
				}
				n++
				if n <= stride {
					beam[i] |= followed
					at = i + 1
				}
			}
		}
		if n == 0 {
			return
		}

		kernel.Prefetch(ahead[:n], 4*int(lists.width))
		for _, list := range ahead[:min(n, stride)] {
			w.visit(listAt(list))
		}
	}
}
