package vectors

import (
	"math"
	"math/bits"
	"slices"
	"unsafe"
)

// Meter is a callback that receives the work of a running search, measured in bytes compared. If it returns false, the
// search is aborted without a result. A nil Meter imposes no limit.
type Meter func(bytes int) (goOn bool)

func (m Meter) allows(bytes int) bool { return m == nil || m(bytes) }

// Found is a vector that a search has found.
type Found struct {
	Slot     uint32
	Distance float64
	// Error, which Scan and Signs set, bounds how far Distance is from that of the vectors before they were rounded,
	// and from what Refine gives.
	Error float64
}

// Wanted says what Scan and Signs look for.
type Wanted struct {
	Count     int // the number of nearest vectors; math.MaxInt for all within Radius
	Radius    float64
	HasRadius bool    // no distance above Radius is wanted
	Within    *Bitmap // nil: all slots
	Work      Meter
}

// Scan compares q with every vector in w.Within. It appends to found, unordered, every vector that could be among the
// w.Count nearest given the quantization error, which is usually a few more than w.Count. Reranking them by exact
// distance, or with Refine, gives the exact result including ties. The set of vectors does not depend on their slots.
//
// If w.Work ends the search, Scan appends nothing and returns false.
func (s *Store) Scan(q *Query, w Wanted, found []Found) (_ []Found, isDone bool) {
	if w.Count <= 0 {
		return found, true
	}
	n := s.newNearest(q, w, found)
	for i := range (s.slots + 63) / 64 {
		if !n.addWord(i, s.word(i, w.Within)) {
			return found, false
		}
	}
	return n.finish()
}

// ScanCost returns the work that Scan reports for comparing the given number of vectors.
func (s *Store) ScanCost(vectors int) int { return vectors * s.records.size }

// nearest is the state of one scan. It compares vectors with the query in batches, and keeps those that could be among
// the nearest.
type nearest struct {
	store *Store
	query *Query
	count int
	work  Meter
	// slack times the scale of a vector bounds the sine of the angle between the vector and its steps.
	slack float64
	// limit is a distance above which nothing is wanted: the radius, or the greatest of query.highs once that has count
	// numbers. query.highs is a heap of the least Distance+Error.
	limit float64

	found   []Found
	start   int // the index in found of this search's first result
	pruneAt int // length of found at which those beyond limit are dropped

	slots   [compareBatch]uint32 // in rising order
	pending int                  // the number of entries used in slots
}

func (s *Store) newNearest(q *Query, w Wanted, found []Found) nearest {
	n := nearest{store: s, query: q, count: w.Count, work: w.Work, limit: math.Inf(1), found: found, start: len(found)}
	if w.HasRadius {
		n.limit = w.Radius
	}
	// Each component is off by half a step at most; the rest is for the float32 in which it was rounded.
	n.slack = 0.5001 * math.Sqrt(float64(s.options.Dim))
	n.pruneAt = n.start + 4*compareBatch
	q.highs = q.highs[:0]
	return n
}

// addWord queues slot 64*i+b for comparison, for each bit b set in word. It returns false if the search was aborted.
func (n *nearest) addWord(i int, word uint64) bool {
	for ; word != 0; word &= word - 1 {
		n.slots[n.pending] = uint32(64*i + bits.TrailingZeros64(word))
		n.pending++
		if n.pending == compareBatch && !n.flush() {
			return false
		}
	}
	return true
}

// flush compares the pending slots. It returns false if the search is to end.
func (n *nearest) flush() bool {
	var bodies [compareBatch]unsafe.Pointer
	var products [compareBatch]int32
	s := n.store
	own := n.query.head
	slots := n.slots[:n.pending]
	n.pending = 0

	// Small vectors in consecutive slots need no explicit prefetch. Larger vectors profit from one even then.
	const small = 256
	if s.records.size <= small && len(slots) == compareBatch && slots[compareBatch-1]-slots[0] == compareBatch-1 {
		s.fetchRun(slots[0], bodies[:])
	} else {
		s.fetch(slots, bodies[:])
	}
	s.multiply(n.query.steps[:s.bodyBytes], bodies[:len(slots)], products[:])

	for i := 0; ; i++ {
		// Jump over the vectors that are certainly too far.
		i += n.skip(bodies[i:len(slots)], products[i:])
		if i == len(slots) {
			break
		}
		head := headOf(bodies[i])
		sines := float64(n.slack * (float64(own.scale) + float64(head.scale)))
		n.consider(slots[i], s.cosine(products[i], &own, head), sines, head.length)
	}
	return n.work.allows(s.ScanCost(len(slots)))
}

// skip returns the number of leading vectors in bodies that are certainly too far from the query. It is the inner loop
// of a scan. It assumes larger errors than consider does, so it saves time without changing the result.
func (n *nearest) skip(bodies []unsafe.Pointer, products []int32) int {
	if n.store.options.Form == Bits {
		// For bit vectors a product is the number of differing bits, so the limit is converted to that unit.
		most := float64((n.limit + cosineNoise) * float64(n.store.options.Dim) / 2)
		for i, differing := range products[:len(bodies)] {
			if float64(differing) <= most {
				return i
			}
		}
		return len(bodies)
	}

	scale := n.query.head.scale
	own := n.query.head.length
	limit := n.limit
	reach := float32(3 * n.slack) // see cosineError
	ownReach := float32(reach*scale) + 8*cosineNoise
	metric := n.store.options.Metric
	least := float32(1 - limit)

	for i, body := range bodies {
		head := headOf(body)
		// highest is the estimated cosine plus the greatest quantization error. The conversions prevent a fused
		// multiply-add, which would round differently on some CPUs.
		highest := float32((float32(float32(products[i])*scale)+reach)*head.scale) + ownReach
		if metric == Cosine {
			if highest >= least {
				return i
			}
		} else if metric.of(float64(highest), own, head.length) <= limit+float64(2*metric.noise(own+head.length)) {
			return i
		}
	}
	return len(bodies)
}

// noise bounds the distance error, in addition to cosineNoise, that comes from rounding the norms of two vectors.
// lengths is the sum of the two norms.
func (m Metric) noise(lengths float64) float64 {
	switch m {
	case IP:
		return 0x1p-50
	case L2:
		return float64(cosineNoise * lengths * lengths)
	}
	return 0
}

// consider adds a vector to the results if its distance could be within n.limit. sines is the sum of the sines of the
// largest angles by which quantization may have rotated the vector and the query.
func (n *nearest) consider(slot uint32, cosine, sines, length float64) {
	metric, own := n.store.options.Metric, n.query.head.length
	f := Found{Slot: slot, Distance: metric.of(cosine, own, length)}
	perCosine := 1.0 // what the distance changes by with the cosine
	switch metric {
	case IP:
		perCosine = float64(own * length)
	case L2:
		perCosine = float64(2 * own * length)
	}
	if n.store.options.Form != Bits {
		f.Error = float64(perCosine*cosineError(cosine, sines)) + metric.noise(own+length)
	}

	if f.Distance-f.Error > n.limit {
		return
	}
	n.lower(f.Distance + f.Error)
	if n.found = append(n.found, f); len(n.found) >= n.pruneAt {
		n.prune()
		// Prune again when the number of results has doubled.
		n.pruneAt = max(n.pruneAt, 2*len(n.found)-n.start)
	}
}

// cosineError bounds the change of a cosine when its angle changes by two angles whose sines add up to sines. It is
// at most 3*sines + cosineNoise.
func cosineError(cosine, sines float64) float64 {
	if sines > 0.5 {
		return min(float64(3*sines), 2) + cosineNoise
	}
	angle := float64(1.05 * sines) // up to a sine of 0.5, an angle is less than this
	sine := math.Sqrt(max(1-float64(cosine*cosine), 0) + cosineNoise)
	return float64(angle*(sine+float64(angle/2))) + cosineNoise
}

// lower records high as an upper bound on one vector's distance, and tightens n.limit to the n.count-th smallest such
// bound.
func (n *nearest) lower(high float64) {
	// The n.count smallest bounds form a binary max-heap, so the greatest of them is heap[0].
	heap := n.query.highs
	switch {
	case n.count >= n.store.count:
		// All vectors are wanted, so no bound could exclude one.
		return
	case len(heap) < n.count:
		heap = append(heap, high)
		for i := len(heap) - 1; i > 0 && heap[(i-1)/2] < high; i = (i - 1) / 2 {
			heap[i], heap[(i-1)/2] = heap[(i-1)/2], high
		}
		n.query.highs = heap
	case high < heap[0]:
		i := 0
		for child := 1; child < len(heap); i, child = child, 2*child+1 {
			if child+1 < len(heap) && heap[child+1] > heap[child] {
				child++
			}
			if heap[child] <= high {
				break
			}
			heap[i] = heap[child]
		}
		heap[i] = high
	}

	if len(heap) == n.count {
		n.limit = min(n.limit, heap[0])
	}
}

func (n *nearest) prune() {
	kept := slices.DeleteFunc(n.found[n.start:], func(f Found) bool { return f.Distance-f.Error > n.limit })
	n.found = n.found[:n.start+len(kept)]
}

func (n *nearest) finish() (found []Found, isDone bool) {
	if !n.flush() {
		return n.found[:n.start], false
	}
	n.prune()
	return n.found, true
}
