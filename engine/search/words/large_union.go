package words

import (
	"slices"

	"github.com/laurocaetano/foxtail/engine/search/internal/pace"
	"github.com/laurocaetano/foxtail/engine/search/query"
)

// A union of many IDs matches many documents, each by one child. Asking every child about every document would take
// quadratic time, so a Scorer first notes which children each document matches.

const (
	// wideFrom is the number of children from which a union gets a wideUnion.
	wideFrom = 128
	// maxPairs limits the precomputed (document, child) pairs of one Search. Children beyond the limit are evaluated
	// for every document.
	maxPairs = 8 << 20
)

// wideUnion finds the children of an Or or a Tag that a document may match.
type wideUnion struct {
	pairs  []uint64 // a document in the upper half and the place of a child that matches it, in ascending order
	common []uint32 // the places of the children that are not in pairs

	look   uint64 // the value of Search.looks when chosen was computed
	places []uint32
	chosen []*step
}

// isWide reports whether a step is a union of many children.
func (q *Query) isWide(st *step) bool {
	return len(st.children) >= wideFrom && (st.node.Kind == query.Or || st.node.Kind == query.Tag) && !q.OldLimits
}

// invert builds the map from documents to matching children (a wideUnion) for the union st. It can change the search's
// current document, so it must not be called while a document is being scored.
func (s *Search) invert(st *step) {
	u := &wideUnion{}
	for i, c := range st.children {
		docs := s.match(c)
		n := int(docs.GetCardinality())
		isCommon := n > wideFrom && n > int(s.x.stats.Documents)/8 && s.x.stats.Documents > 0
		if isCommon || s.pairs+n > maxPairs {
			// A child with too many matches is not inverted, and is instead a candidate for every document.
			u.common = append(u.common, uint32(i))
			continue
		}

		s.pairs += n
		if n > 0 {
			docs.Iterate(func(doc uint32) bool {
				u.pairs = append(u.pairs, uint64(doc)<<32|uint64(i))
				return s.spend(1)
			})
		}
	}

	pace.Sort(u.pairs, s.spend)
	s.state(st).wide = u
}

// candidates returns, in order, the children of st that the current document may match. For a large union, it omits
// children that are known not to match.
func (s *Search) candidates(st *step) []*step {
	if len(st.children) < wideFrom || s.state(st).wide == nil {
		return st.children
	}
	u := s.state(st).wide
	if u.look == s.looks {
		// The current document has not changed since u.chosen was computed.
		return u.chosen
	}

	u.look = s.looks
	u.places = append(u.places[:0], u.common...)
	u.chosen = u.chosen[:0]
	// A pair has a document in its upper half, and the index of a matching child in its lower half.
	i, _ := slices.BinarySearch(u.pairs, uint64(s.doc)<<32)
	for ; i < len(u.pairs) && uint32(u.pairs[i]>>32) == s.doc; i++ {
		u.places = append(u.places, uint32(u.pairs[i]))
	}

	slices.Sort(u.places)
	for _, place := range u.places {
		u.chosen = append(u.chosen, st.children[place])
	}
	s.spend(4 + len(u.places))
	return u.chosen
}
