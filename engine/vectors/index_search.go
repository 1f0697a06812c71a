package vectors

import (
	"slices"
	"sync"
)

const (
	// maxBeam is the maximum beam size. Inserting into a larger beam would take longer than computing a distance.
	maxBeam = 1 << 14
	// filterEffort is the minimum Search.Effort when a filter is used, because the matching vectors may lie at the
	// edge of the searched region.
	filterEffort = 64
	// fewWaiting is the number of waiting vectors up to which a search compares them as part of its walk.
	fewWaiting = 4096
)

// Search says what Index.Search looks for.
type Search struct {
	Count  int     // the number of nearest vectors to return
	Effort int     // the beam size, at least Count; larger is slower but more accurate
	Exact  bool    // compare all vectors
	Within *Bitmap // nil: all slots. It may have slots that are removed or free
	// Known lists slots that are always candidates, provided that they are live and pass Within. Listing the slot from
	// which the query was made ensures that the search does not miss that vector.
	Known []uint32
	Work  Meter
}

// searcher has the memory of a search.
type searcher struct {
	graphSearch
	search Search
	subset Bitmap
}

var spareSearchers = sync.Pool{New: func() any { return new(searcher) }}

// Search appends the s.Count vectors nearest to q to found, or fewer if fewer pass the filter s.Within. They are
// ordered by distance and then by slot. The result depends only on the state of x.
//
// Search uses the graph if that is cheaper than a scan. If the graph search finds too few matches, because the near
// vectors are filtered out or removed, Search retries with a larger beam or falls back to a scan. A filter therefore
// costs time but does not reduce recall.
//
// If s.Work ends the search, Search appends nothing and returns false.
func (x *Index) Search(q *Query, s Search, found []Found) (_ []Found, isDone bool) {
	if s.Count = min(s.Count, x.Len()); s.Count <= 0 {
		return found, true
	}

	r := spareSearchers.Get().(*searcher)
	r.x = x
	r.query = q
	r.meter = s.Work
	r.search = s
	r.isEnded = false

	start := len(found)
	found = r.find(found)
	isDone = !r.isEnded

	r.x, r.query, r.meter, r.search = nil, nil, nil, Search{}
	spareSearchers.Put(r)
	if !isDone {
		return found[:start], false
	}

	// The slots in s.Known are always candidates, even if the approximate search has missed them.
	for _, slot := range s.Known {
		isKnown := func(f Found) bool { return f.Slot == slot }
		if x.matches(slot, s.Within) && !slices.ContainsFunc(found[start:], isKnown) {
			found = append(found, Found{Slot: slot})
		}
	}

	nearest, isDone := x.store.Refine(q, found[start:], s.Count, s.Work)
	return found[:start+min(len(nearest), s.Count)], isDone
}

func (x *Index) matches(slot uint32, within *Bitmap) bool {
	return x.live.has(slot) && (within == nil || within.Has(slot))
}

// Cost estimates the work that a search without a filter reports.
func (x *Index) Cost(count, effort int, exact bool) int {
	count = min(count, x.Len())
	sorting := x.stepCost(2 * count)
	if exact {
		return x.store.ScanCost(x.Len()) + sorting
	}
	inGraph := x.Len() - x.Waiting()
	if size := x.beamFor(max(count, effort), inGraph); x.walkPays(size, x.scanCost(inGraph)) {
		return x.walkCost(size) + x.scanCost(x.Waiting()) + sorting
	}
	return x.scanCost(x.Len()) + sorting
}

// scanCost estimates the work of searching the given number of vectors without using the graph.
func (x *Index) scanCost(vectors int) int {
	if vectors < DefaultLinkFrom {
		return x.store.ScanCost(vectors)
	}
	return x.store.SignsCost(vectors)
}

// beamFor returns the beam size needed to find the wanted number of matching vectors, assuming an even distribution.
// matches is the number of matching vectors in the graph.
func (x *Index) beamFor(wanted, matches int) int {
	if matches == 0 || wanted > maxBeam {
		return maxBeam + 1
	}
	return int(min(int64(max(wanted, 1))*int64(x.linked.count)/int64(matches), maxBeam+1))
}

func (x *Index) walkCost(size int) int { return x.stepCost(200 + 8*size) }

func (x *Index) walkPays(size, scanCost int) bool {
	return size <= maxBeam && (x.walkCost(size) < scanCost || x.options.LinkFrom < DefaultLinkFrom)
}

// find appends candidates for Refine.
func (r *searcher) find(found []Found) []Found {
	x, s := r.x, &r.search
	if s.Exact || !r.walkFarEnough() {
		// The store also holds removed vectors until they are freed. If there are any, the scan must exclude them.
		if x.used.count == x.Len() {
			return r.scan(s.Within, x.Len(), found)
		}
		return r.scan(r.subsetOf(x.live.word), x.Len(), found)
	}

	// Vectors that still wait for their links cannot be found through the graph.
	waiting := x.Waiting()
	if waiting > fewWaiting {
		found = r.scan(r.subsetOf(func(slot uint32) uint64 { return x.live.word(slot) &^ x.linked.word(slot) }),
			waiting, found)
	} else if waiting > 0 {
		r.compareWaiting()
	}

	// Refine can change the order only of those whose distances differ by about the error of rounding.
	beam := r.beam
	if len(beam) > s.Count && x.options.Metric == Cosine {
		limit := beam[s.Count-1].distance() + r.query.head.scale
		if n := slices.IndexFunc(beam, func(it beamItem) bool { return it.distance() > limit }); n >= 0 {
			beam = beam[:n]
		}
	}

	for _, it := range beam {
		found = append(found, Found{Slot: it.slot()})
	}
	return found
}

// walkFarEnough searches the graph with growing beams until the beam holds enough matching vectors. It returns false
// if the caller should scan instead.
func (r *searcher) walkFarEnough() bool {
	x, s := r.x, &r.search
	wanted, matches := max(s.Effort, s.Count), x.Len()-x.Waiting()
	scanCost := x.scanCost(matches)
	if s.Within != nil && matches > 0 {
		wanted, matches = max(wanted, filterEffort, 2*s.Count), min(matches, s.Within.Count())
		scanCost = x.store.ScanCost(matches)
	}

	enough := max(s.Count, wanted/2)
	for size := x.beamFor(wanted, matches); x.walkPays(size, scanCost); size *= 4 {
		for level := r.start(size); level > 0; level-- {
			r.walk(level, upperWidth(size))
		}
		r.walk(0, size)
		// A beam that is not full holds every reachable vector, so a larger beam would find no more.
		isExhausted := len(r.beam) < size
		r.keepMatches(wanted)
		if len(r.beam) >= enough || r.isEnded {
			return true
		}
		if isExhausted {
			break
		}
		scanCost /= 2 // the longer beam may fail as well
	}
	return false
}

// upperWidth returns how many beam entries are expanded on the upper graph levels, for a beam of the given size.
func upperWidth(size int) int { return 2 + size/32 }

// keepMatches reduces the beam to the nearest live vectors that pass the filter, including duplicates chained to beam
// entries. wanted is the maximum number to keep.
func (r *searcher) keepMatches(wanted int) {
	x := r.x
	kept := r.items[:0]
	steps := 0
	for _, it := range r.beam {
		// Follow the chain of identical vectors (twins) until it ends, or until skip reports a slot as already seen.
		for slot, isNew := it.slot(), true; isNew && len(kept) < wanted; {
			if x.matches(slot, r.search.Within) && x.linked.has(slot) {
				kept = append(kept, newItem(it.distance(), slot))
			}
			if slot, isNew = x.nextTwin(slot); isNew {
				steps++
				if steps%compareBatch == 0 {
					r.charge(compareBatch)
				}
				isNew = r.skip(slot) && !r.isEnded
			}
		}
	}
	if steps > 0 {
		slices.Sort(kept) // a chain is not in the order of slots
	}
	r.beam = append(r.beam[:0], kept...)
	r.size = wanted
	r.items = kept
}

// compareWaiting scans the vectors that are not yet in the graph, and adds those that pass the filter and are near
// enough to the beam.
func (r *searcher) compareWaiting() {
	r.forget()
	for slot := range r.x.used.without(&r.x.linked) {
		if !r.x.matches(slot, r.search.Within) {
			continue
		}
		if r.visited = append(r.visited, slot); len(r.visited)%compareBatch == 0 {
			r.compare()
			if r.isEnded {
				return
			}
		}
	}
	r.compare()
}

// subsetOf returns the intersection of a slot set with the search's filter. word returns the set's bitmap word for a
// slot.
func (r *searcher) subsetOf(word func(slot uint32) uint64) *Bitmap {
	r.subset.Words = resized(r.subset.Words, (r.x.Slots()+63)/64)
	for i := range r.subset.Words {
		r.subset.Words[i] = word(uint32(64 * i))
		if r.search.Within != nil {
			r.subset.Words[i] &= r.search.Within.Word(i)
		}
	}
	return &r.subset
}

// scan appends search candidates to found without using the graph. vectors is an upper bound on the number of slots to
// search. The scan is exhaustive for exact searches, filtered searches and small sets; otherwise it preselects by sign
// bits.
func (r *searcher) scan(within *Bitmap, vectors int, found []Found) []Found {
	if r.isEnded {
		return found
	}
	s, isDone := &r.search, false
	wanted := Wanted{Count: s.Count, Within: within, Work: s.Work}
	if s.Exact || s.Within != nil || vectors < DefaultLinkFrom {
		found, isDone = r.x.store.Scan(r.query, wanted, found)
	} else {
		found, isDone = r.x.store.Signs(r.query, wanted, found)
	}
	r.isEnded = !isDone
	return found
}
