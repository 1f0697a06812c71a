package aggregate

import "github.com/laurocaetano/foxtail/engine/search"

// topHitsMax is the most rows that TopRequest asks for, because the hits do not count toward the memory of a Run.
const topHitsMax = 10_000

// TopRequest returns a search whose hits are the rows that the first stage keeps, so that the caller can use
// Run.AddTop instead of a scan of all matches. The result is nil unless that stage only sorts by one field that the
// index stores. Both orders put missing values last, and break ties by the key.
func (p *Pipeline) TopRequest() *search.Request {
	first := p.stages[0]
	s := first.sorting
	onlySorts := s != nil && len(first.expressions) == 0 && len(p.input.Given) == 0
	if !onlySorts || len(s.keys) != 1 || s.offset+s.count > topHitsMax {
		return nil
	}

	for _, f := range p.fields {
		if f.slot == s.keys[0].slot && (f.origin == storedNumber || f.origin == storedText) {
			top := *p.input.Request
			top.SortBy, top.Descending = f.attribute, s.keys[0].descending
			top.Offset, top.Count = 0, s.offset+s.count
			return &top
		}
	}
	return nil
}

// AddTop feeds the result of Pipeline.TopRequest into the pipeline. The other matches count only toward the total.
func (r *Run) AddTop(top search.Result) error {
	r.passed += int(top.Total) - len(top.Hits)
	for i := range top.Hits {
		if err := r.AddHit(&top.Hits[i], nil); err != nil {
			return err
		}
	}
	return nil
}
