package vectors

import (
	"cmp"
	"math"
	"slices"
	"unsafe"

	"github.com/laurocaetano/foxtail/engine/vectors/kernel"
)

const (
	// compareBatch is the number of vectors that one call of a kernel compares.
	compareBatch = 64
	// prefetchBytes is the maximum number of bytes of a vector that are prefetched explicitly. The hardware prefetcher
	// loads the rest.
	prefetchBytes = 1024
	// A long sort reports its work every sortedAtOnce comparisons. Each comparison is charged as comparisonBytes
	// bytes.
	sortedAtOnce, comparisonBytes = 16 << 10, 64
	// cosineNoise is an upper bound on the error in a cosine that comes from storing scales and norms with float32
	// precision.
	cosineNoise = 0x1p-21
)

// Distances sets out[i] to the approximate distance between q and the vector in slots[i], computed from the quantized
// vectors. This is fast, and accurate enough to navigate the graph. The distances are finite, and may be negative for
// IP. Distances does not modify s or allocate.
func (s *Store) Distances(q *Query, slots []uint32, out []float32) {
	s.distances(q.steps[:s.bodyBytes], &q.head, slots, out)
}

// SlotDistances sets out[i] to the approximate distance between the stored vectors in slot from and slots[i]. The
// distance is symmetric.
func (s *Store) SlotDistances(from uint32, slots []uint32, out []float32) {
	body := s.body(from)
	s.distances(s.stepsAt(body), headOf(body), slots, out)
}

// distances stores in out the distance from a quantized vector to the vector of each slot. steps are the quantized
// components, and head has their scaling factors.
func (s *Store) distances(steps []int8, head *vectorHead, slots []uint32, out []float32) {
	var bodies [compareBatch]unsafe.Pointer
	var products [compareBatch]int32
	for len(slots) > 0 {
		n := min(len(slots), compareBatch)
		s.fetch(slots[:n], bodies[:n])
		s.multiply(steps, bodies[:n], products[:n])
		if s.options.Metric == Cosine && s.options.Form != Bits {
			for i, body := range bodies[:n] {
				// The conversions prevent a fused multiply-add, which would round differently on some CPUs.
				out[i] = 1 - float32(float32(products[i])*float32(head.scale*headOf(body).scale))
			}
		} else {
			for i, body := range bodies[:n] {
				other := headOf(body)
				out[i] = saturate(s.options.Metric.of(s.cosine(products[i], head, other), head.length, other.length))
			}
		}
		slots, out = slots[n:], out[n:]
	}
}

// fetch sets bodies[i] to the address of the quantized vector in slots[i], and prefetches all those vectors.
func (s *Store) fetch(slots []uint32, bodies []unsafe.Pointer) {
	bodies = bodies[:len(slots)]
	for i, slot := range slots {
		bodies[i] = s.records.at(slot)
	}
	kernel.Prefetch(bodies, min(s.records.size, prefetchBytes))
	for i, record := range bodies {
		bodies[i] = unsafe.Add(record, vectorHeadBytes)
	}
}

// fetchRun fills bodies with the addresses of the quantized vectors in consecutive slots, starting at first.
// Sequential access needs no explicit prefetch.
func (s *Store) fetchRun(first uint32, bodies []unsafe.Pointer) {
	for size := s.records.size; len(bodies) > 0; {
		record, n := s.records.run(first)
		n = min(n, len(bodies))
		for i := range bodies[:n] {
			bodies[i] = unsafe.Add(record, i*size+vectorHeadBytes)
		}
		first, bodies = first+uint32(n), bodies[n:]
	}
}

// multiply sets out[i] to the dot product of the quantized vector steps and the vector at bodies[i]. For the form
// Bits, it computes Hamming distances instead.
func (s *Store) multiply(steps []int8, bodies []unsafe.Pointer, out []int32) {
	if s.options.Form == Bits {
		kernel.Hammings(unsafe.Slice((*uint64)(unsafe.Pointer(&steps[0])), len(steps)/8), bodies, out)
	} else {
		kernel.Dots(steps, bodies, out)
	}
}

// cosine turns a result of multiply into the cosine of two vectors.
func (s *Store) cosine(product int32, a, b *vectorHead) float64 {
	if s.options.Form == Bits {
		return 1 - float64(2*product)/float64(s.options.Dim)
	}
	return float64(float64(product) * (float64(a.scale) * float64(b.scale)))
}

// of returns the distance of two vectors from their cosine and their lengths.
func (m Metric) of(cosine, a, b float64) float64 {
	switch m {
	case IP:
		return 1 - float64(a*b*cosine)
	case L2:
		return float64((a-b)*(a-b)) + float64(2*a*b*(1-cosine))
	}
	return 1 - cosine
}

// Distance returns the distance of two finite vectors of the same dimensions, computed in 64 bits.
func (m Metric) Distance(a, b []float32) float64 {
	switch m {
	case IP:
		return 1 - kernel.Dot(a, b)
	case L2:
		return kernel.SquaredDistance(a, b)
	}
	return cosineDistance(a, b, kernel.Dot(a, a))
}

func cosineDistance(a, b []float32, squaresOfA float64) float64 {
	squares := squaresOfA * kernel.Dot(b, b)
	if squares == 0 {
		return 1
	}
	return min(max(1-kernel.Dot(a, b)/math.Sqrt(squares), 0), 2)
}

// Refine recomputes the distances in found as precisely as the Store allows, and returns the count nearest vectors in
// order, followed by any that tie with the last. Equal distances are ordered by slot. Only Slot needs to be set in
// found.
//
// The form Floats gives exact distances. The form Bytes gives the distance between the unquantized query and the
// quantized stored vector.
func (s *Store) Refine(q *Query, found []Found, count int, work Meter) (nearest []Found, isDone bool) {
	for batch := range slices.Chunk(found, compareBatch) {
		if s.options.Form == Floats {
			s.refineFloats(q, batch)
		} else {
			s.refineSteps(q, batch)
		}
		const sorting = 1024 // takes as long for one vector as to compare so many bytes
		if !work.allows(len(batch) * (s.records.size + s.floats.size + sorting)) {
			return found[:0], false
		}
	}

	// A sort cannot be interrupted, so an abort by the meter takes effect afterwards.
	compared, continues := 0, true
	slices.SortFunc(found, func(a, b Found) int {
		compared++
		if compared%sortedAtOnce == 0 {
			continues = continues && work.allows(sortedAtOnce*comparisonBytes)
		}
		if a.Distance < b.Distance {
			return -1
		} else if a.Distance > b.Distance {
			return 1
		}
		return cmp.Compare(a.Slot, b.Slot)
	})
	if !continues {
		return found[:0], false
	}

	n := min(max(count, 0), len(found))
	for n > 0 && n < len(found) && found[n].Distance == found[n-1].Distance {
		n++
	}
	return found[:n], true
}

func (s *Store) refineFloats(q *Query, found []Found) {
	var rows [compareBatch]unsafe.Pointer
	for i, f := range found {
		rows[i] = s.floats.at(f.Slot)
	}
	kernel.Prefetch(rows[:len(found)], min(s.floats.size, prefetchBytes))
	squares := kernel.Dot(q.floats, q.floats)
	for i, f := range found {
		v := s.floatsOf(f.Slot)
		if s.options.Metric == Cosine {
			found[i] = Found{Slot: f.Slot, Distance: cosineDistance(q.floats, v, squares)}
		} else {
			found[i] = Found{Slot: f.Slot, Distance: s.options.Metric.Distance(q.floats, v)}
		}
	}
}

// refineSteps recomputes the distances of one batch from the quantized components (steps). If q.fineScale is not 0, the
// query also has quantization residuals (rests), which make the dot product more precise.
func (s *Store) refineSteps(q *Query, found []Found) {
	var bodies [compareBatch]unsafe.Pointer
	var products, rests [compareBatch]int32
	for i, f := range found {
		bodies[i] = s.body(f.Slot)
	}
	s.multiply(q.steps[:s.bodyBytes], bodies[:len(found)], products[:])
	if q.fineScale != 0 {
		kernel.Dots(q.rests[:s.bodyBytes], bodies[:len(found)], rests[:])
	}

	for i, f := range found {
		head := headOf(bodies[i])
		cosine := s.cosine(products[i], &q.head, head)
		if q.fineScale != 0 {
			product := float64(products[i]) + float64(rests[i])/kernel.RestsPerStep
			cosine = float64(product * q.fineScale * float64(head.scale))
		}
		if math.Abs(cosine) > 1-cosineNoise { // a vector is at 0 from itself
			cosine = math.Copysign(1, cosine)
		}
		found[i] = Found{Slot: f.Slot, Distance: s.options.Metric.of(cosine, q.head.length, head.length)}
	}
}
