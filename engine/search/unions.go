package search

import (
	"cmp"
	"math"
	"slices"

	"github.com/laurocaetano/foxtail/engine/search/internal/pace"
	"github.com/laurocaetano/foxtail/engine/search/query"
)

// A range or a negation looks at all documents. Filters with thousands of IDs therefore join them, to look only once.

// joinedFrom is the number of ranges or negations from which they are joined.
const joinedFrom = 16

// findAny adds the documents of within that match any of the nodes. It may add some that are not in within.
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

// closedRanges returns disjoint ranges in ascending order that include their ends, and have the numbers of the nodes.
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
		case last >= 0 && low <= ranges[last].Max:
			ranges[last] = query.Range{Min: min(low, ranges[last].Min), Max: max(high, ranges[last].Max)}
		default:
			ranges = append(ranges, query.Range{Min: low, Max: high})
		}
	}
	return ranges
}

// joinNegations returns the parts of an And with one negated Or in the place of many negations.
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
