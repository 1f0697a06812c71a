package search

import (
	"cmp"
	"math"
	"slices"

	"github.com/laurocaetano/foxtail/engine/search/internal/pace"
	"github.com/laurocaetano/foxtail/engine/search/query"
)

// Evaluating a range or a negation scans all documents. A query with many of them, such as a list of thousands of IDs,
// therefore combines them into one scan.

// joinedFrom is the minimum number of ranges or negations that are combined into one scan of the documents.
const joinedFrom = 16

// findAny adds the documents that match any of the nodes to the selection found. Only the candidates in the selection
// within must be checked, but matches outside that selection may be added too.
func (s *searcher) findAny(nodes []*query.Node, found, within selection) {
	var ranges []*query.Node
	for _, n := range nodes {
		if n.Kind == query.Numeric && len(nodes) >= joinedFrom && !n.Field.NoIndex {
			ranges = append(ranges, n)
		} else if n.Kind == query.Tag && !n.Field.NoIndex {
			s.findTags(n, found, within)
		} else if s.err == nil {
			s.addFound(n, found, within)
		}
	}

	// The ranges are grouped by field, so that many ranges of one field need only one scan.
	pace.SortFunc(ranges, func(a, b *query.Node) int {
		return cmp.Or(a.Field.Number-b.Field.Number, cmp.Compare(a.Range.Min, b.Range.Min))
	}, s.spend)
	for len(ranges) > 0 && s.err == nil {
		end := 1
		for end < len(ranges) && ranges[end].Field == ranges[0].Field {
			end++
		}

		if end >= joinedFrom {
			s.findInRanges(ranges[:end], found, within)
		} else {
			for _, n := range ranges[:end] {
				s.addFound(n, found, within)
			}
		}
		ranges = ranges[end:]
	}
}

func (s *searcher) addFound(n *query.Node, found, within selection) {
	part := s.find(n, within)
	found.or(part)
	part.release()
}

// findInRanges adds the documents with a number in any of some ranges of one field, which are ordered by their Min.
func (s *searcher) findInRanges(nodes []*query.Node, found, within selection) {
	ranges := closedRanges(nodes)
	if !s.spend(len(nodes)) || len(ranges) == 0 {
		return
	}

	// One range that spans all the ranges selects the candidates.
	hull := *nodes[0]
	hull.Range = query.Range{Min: ranges[0].Min, Max: ranges[len(ranges)-1].Max}
	candidates := s.find(&hull, within)
	defer candidates.release()

	column := &s.x.fields[hull.Field.Number].numbers
	isInAny := func(v float64) bool {
		i, _ := slices.BinarySearchFunc(ranges, v, func(r query.Range, v float64) int { return cmp.Compare(r.Max, v) })
		return s.spend(8) && i < len(ranges) && ranges[i].Min <= v
	}
	var numbers []float64
	for doc := range candidates.all {
		if numbers = column.get(doc, numbers[:0]); slices.ContainsFunc(numbers, isInAny) {
			found.add(doc)
		}
		if !s.spend(len(numbers)) {
			return
		}
	}
}

// closedRanges merges the numeric ranges of nodes, which must be sorted by Min, into disjoint closed ranges in
// ascending order.
func closedRanges(nodes []*query.Node) (ranges []query.Range) {
	for _, n := range nodes {
		low, high := n.Range.Min, n.Range.Max
		if n.Range.ExcludesMin {
			low = math.Nextafter(low, math.Inf(1))
		}
		if n.Range.ExcludesMax {
			high = math.Nextafter(high, math.Inf(-1))
		}
		switch last := len(ranges) - 1; {
		case !n.Range.Contains(low):
			// The range is empty.
		case last >= 0 && low <= ranges[last].Max:
			ranges[last] = query.Range{Min: min(low, ranges[last].Min), Max: max(high, ranges[last].Max)}
		default:
			ranges = append(ranges, query.Range{Min: low, Max: high})
		}
	}
	return ranges
}

// joinNegations rewrites the operands of an And by De Morgan's law: if there are at least joinedFrom negations, it
// replaces them with a single negated Or.
func joinNegations(nodes []*query.Node) []*query.Node {
	if len(nodes) < joinedFrom {
		return nodes
	}
	var others []*query.Node
	unwanted := plainNode(query.Or)
	for _, n := range nodes {
		if n.Kind == query.Not {
			unwanted.Children = append(unwanted.Children, n.Children[0])
		} else {
			others = append(others, n)
		}
	}
	if len(unwanted.Children) < joinedFrom {
		return nodes
	}
	return append(others, plainNode(query.Not, unwanted))
}
