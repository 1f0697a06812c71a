package vectors

import (
	"math"
	"math/bits"
	"sort"

	"github.com/laurocaetano/foxtail/engine/vectors/kernel"
)

// signPiece is the batch size of a sign-bit search, in bitmap words of 64 slots each.
const signPiece = 32

// signScratch holds a Query's buffers for Store.Signs. The "level" of a vector is the Hamming distance between its
// sign bits and those of the query.
type signScratch struct {
	rotated []float32
	own     []uint64  // the signs of the query
	cosines []float64 // the highest plausible cosine for each level
	counts  []int32   // the number of candidates at each level
	levels  []uint16  // the level of each slot
	open    []uint64  // the slots that are searched, and were not looked at yet
}

// SignsCost estimates the work that Signs reports when it searches the given number of vectors. The result is at most
// ScanCost.
func (s *Store) SignsCost(vectors int) int {
	if s.signs.words == 0 {
		return s.ScanCost(vectors)
	}
	const fixed, share = 400, 50 // vectors for the rotation and the first round; the usual part that is compared
	return min(s.ScanCost(vectors), s.levelsCost()+s.ScanCost(fixed+vectors/share))
}

// levelsCost returns the work of comparing the query's sign bits with those of all vectors. Empty slots are not
// counted, because they differ between nodes.
func (s *Store) levelsCost() int { return s.count * 8 * s.signs.words }

// Signs is an approximate version of Scan that preselects vectors by their sign bits (binary quantization). It finds
// each wanted vector with a probability above 0.99 for any data. If the sign bits discriminate poorly, it compares
// more vectors, possibly all. The result does not depend on which slots the vectors occupy.
func (s *Store) Signs(q *Query, w Wanted, found []Found) (_ []Found, isDone bool) {
	// Preselection needs stored sign bits, and a query other than the zero vector, whose scale is 0.
	if s.signs.words == 0 || w.Count <= 0 || q.head.scale == 0 {
		return s.Scan(q, w, found)
	}

	m, vectors := &q.signs, 0
	m.open = resized(m.open, (s.slots+63)/64)
	s.words(w.Within, m.open)
	for _, word := range m.open {
		vectors += bits.OnesCount64(word)
	}
	// SignsCost is capped at ScanCost, so equal costs mean that preselection saves nothing.
	if s.SignsCost(vectors) == s.ScanCost(vectors) || w.Count > vectors/8 && !w.HasRadius {
		return s.Scan(q, w, found)
	}

	signs := 64 * s.signs.words
	if len(m.cosines) != signs+1 {
		m.cosines = highestCosines(m.cosines, signs)
	}

	// A vector's level is the Hamming distance between its sign bits and the query's.
	n := s.newNearest(q, w, found)
	level, isDone := n.findLevels(2*min(w.Count, vectors) + 16)
	// Each round compares whole levels, so the result does not depend on the order of slots. Near vectors lower
	// lastLevel, which saves work in later rounds.
	for step := max(signs/64, 4); isDone; step *= 2 {
		level = min(level, n.lastLevel())
		if isDone = n.compareUpTo(level); isDone && level >= n.lastLevel() {
			return n.finish()
		}
		level += step
	}
	return found, false
}

// findLevels computes each slot's level, the Hamming distance between its sign bits and the query's. It returns the
// lowest level at or below which the number of candidates reaches the parameter least. isDone is false if the search
// was aborted.
func (n *nearest) findLevels(least int) (level int, isDone bool) {
	s, m := n.store, &n.query.signs
	own := s.signs.of(n.query)
	level = 64 * len(own)
	m.levels, m.counts = resized(m.levels, 64*len(m.open)), resized(m.counts, level+1)
	clear(m.counts)

	var masks [signPiece]uint64
	unreported, upToLevel := s.levelsCost(), 0
	// The first pieces are small: their limit is still high, and lets most slots pass.
	for first, size := 0, 1; first < len(m.open); first, size = first+size, min(2*size, signPiece) {
		open := m.open[first:min(first+size, len(m.open))]
		levels := m.levels[64*first:][:64*len(open)]
		s.signs.levels(own, 64*first, levels)
		kernel.AtMost(levels, uint16(level), masks[:len(open)])

		for i, word := range open {
			for word &= masks[i]; word != 0; word &= word - 1 {
				m.counts[levels[64*i+bits.TrailingZeros64(word)]]++
				upToLevel++
			}
		}
		// upToLevel counts the candidates at or below level. The level drops for as long as enough of them remain.
		for ; upToLevel-int(m.counts[level]) >= least; level-- {
			upToLevel -= int(m.counts[level])
		}

		work := min(unreported, len(levels)*8*len(own))
		unreported -= work
		if !n.work.allows(work) {
			return 0, false
		}
	}
	return level, true
}

// lastLevel returns the largest Hamming distance of sign bits at which a vector of any norm may still be within the
// search's distance limit, or -1 if there is none.
func (n *nearest) lastLevel() int {
	t := &n.store.signs
	metric := n.store.options.Metric
	own := n.query.head.length
	cosines := n.query.signs.cosines
	return sort.Search(len(cosines), func(level int) bool {
		cosine := cosines[level]
		if metric == Cosine {
			return 1-cosine > n.limit
		}

		// Assume the norm, within the stored range, that gives the smallest distance at this cosine.
		length := t.longest
		if metric == L2 {
			length = min(max(float64(own*cosine), t.shortest), t.longest)
		} else if cosine < 0 {
			length = t.shortest
		}
		// With a margin, so that no rounding rules out here what compareUpTo would take.
		return metric.of(cosine+cosineNoise, own, length) > n.limit+float64(math.Abs(n.limit)*cosineNoise)
	}) - 1
}

// compareUpTo computes distances for the remaining candidates whose sign bits differ from the query's in at most level
// positions, except those that their norms rule out. It returns false if the search was aborted.
func (n *nearest) compareUpTo(level int) bool {
	if level < 0 {
		return true
	}

	s, m := n.store, &n.query.signs
	metric, own := s.options.Metric, n.query.head.length
	limit := n.limit // a fixed copy, so that the result does not depend on slot order

	var masks [signPiece]uint64
	for first := 0; first < len(m.open); first += signPiece {
		open := m.open[first:min(first+signPiece, len(m.open))]
		kernel.AtMost(m.levels[64*first:], uint16(level), masks[:len(open)])
		for i := range open {
			word := open[i] & masks[i]
			if word == 0 {
				continue
			}

			open[i] &^= word
			// Drop each slot that is too far even at the highest cosine for its level. rest & -rest is the slot's bit.
			for rest := word; rest != 0 && metric != Cosine; rest &= rest - 1 {
				slot := 64*(first+i) + bits.TrailingZeros64(rest)
				if metric.of(m.cosines[m.levels[slot]], own, s.signs.length(uint32(slot))) > limit {
					word &^= rest & -rest
				}
			}

			if !n.addWord(first+i, word) {
				return false
			}
		}
	}
	return n.flush()
}
