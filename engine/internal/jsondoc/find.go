package jsondoc

import (
	"cmp"
	"slices"

	"github.com/laurocaetano/foxtail/engine/internal/pieces"
)

// MatchesMax is the maximum number of values that a path may match. The matches and their enclosing containers
// together are limited to twice this number.
const MatchesMax = 1 << 21

// Match is a value that a path has found.
type Match struct {
	Value
	place int32 // an index into Finder.places
}

// place is where a value is in the document. The root is number 0.
type place struct {
	step
	parent, depth int32
}

// Finder evaluates paths on documents. It reuses its buffers between evaluations.
type Finder struct {
	Matches []Match // in the order of the path

	places []place
	// trail is the path from the root to the current value. Here, each entry's parent field holds the entry's own
	// index in places, or 0 if it is not yet recorded.
	trail   []place
	locates bool

	root   Value
	budget *Budget
	err    error

	values   []Value // the operands of filters, as a stack
	isInner  bool    // matches go to values
	patterns patterns
	made     int // bytes of computed values
}

// Values appends the matches of the path in a document.
func (p *Path) Values(dst []Value, doc Value, b *Budget) ([]Value, error) {
	if p.IsStatic() {
		for i := 0; i < len(p.segments) && doc.exists(); i++ {
			doc, _ = take(doc, p.segments[i].step, b)
		}
		if doc.exists() {
			dst = append(dst, doc)
		}
		return dst, b.Err()
	}
	f := Finder{root: doc, budget: b, values: dst, isInner: true}
	f.walk(p.segments, doc)
	return f.values, cmp.Or(f.err, b.Err())
}

// Find evaluates p on doc and stores the results in f.Matches. The matches have no locations, so they cannot be
// edited.
func (f *Finder) Find(p *Path, doc Value, b *Budget) error { return f.find(p, doc, b, false) }

// Locate evaluates p on doc and stores the results in f.Matches, with the locations that an Editor needs.
func (f *Finder) Locate(p *Path, doc Value, b *Budget) error { return f.find(p, doc, b, true) }

// find evaluates p on doc, and fills f.Matches. If locates is true, it also records where each match is in the
// document, which is impossible for a path that computes its values.
func (f *Finder) find(p *Path, doc Value, b *Budget, locates bool) error {
	f.Reset()
	f.root = doc
	f.budget = b
	f.locates = locates
	switch {
	case p.computed == nil:
		// Place 0 is the root.
		f.places = append(f.places, place{})
		f.walk(p.segments, doc)
	case locates:
		return ErrComputed
	default:
		for _, v := range f.operands(p.computed, doc) {
			f.Matches = append(f.Matches, Match{Value: v})
		}
	}
	return cmp.Or(f.err, b.Err())
}

// Reset clears the matches and drops the Finder's references to the document.
func (f *Finder) Reset() {
	f.Matches, f.places, f.values = kept(f.Matches), kept(f.places), kept(f.values)
	f.root = Value{}
	f.err = nil
	f.patterns = nil
	f.made = 0
}

// Bytes estimates the memory of the matches and computed values. It uses counts, not buffer capacities.
func (f *Finder) Bytes() int {
	const itemBytes = 128 // with what a command keeps for a match, and room to grow
	return itemBytes*(len(f.Matches)+len(f.places)+len(f.values)) + f.made
}

// spend charges steps to the budget, and reports whether the search may continue.
func (f *Finder) spend(steps int) bool { return f.budget.Spend(steps) && f.err == nil }

// walk finds the matches of segments in v. Like all that it calls, it returns false if the search must end.
func (f *Finder) walk(segments []segment, v Value) bool {
	if len(segments) == 0 {
		return f.match(v)
	}
	if !v.IsContainer() {
		return true
	}
	s, rest := &segments[0], segments[1:]
	return f.choose(s, rest, v) && (!s.isRecursive || f.each(v, nil, segments))
}

func (f *Finder) choose(s *segment, rest []segment, v Value) bool {
	switch s.selector {
	case selectOne:
		return f.follow(v, s.step, rest)
	case selectUnion:
		for _, one := range s.union {
			if !f.follow(v, one, rest) {
				return false
			}
		}
		return true
	case selectSlice:
		return v.Kind() != Array || f.slice(v, s, rest)
	}
	return f.each(v, s.filter, rest)
}

// take returns the child of v that step s selects. A negative index counts from the end, and the returned step has the
// resolved index.
func take(v Value, s step, b *Budget) (Value, step) {
	b.Spend(v.StepsToEnter() + len(s.name)/bytesPerStep)
	if s.index < 0 {
		s.index = max(0, s.index+v.Len())
	}
	return v.child(s), s
}

func (f *Finder) follow(v Value, s step, rest []segment) bool {
	child, s := take(v, s, f.budget)
	return f.spend(0) && (!child.exists() || f.enter(s, child, rest))
}

// each evaluates the remaining path segments on every child of v that passes filter. A nil filter accepts all
// children.
func (f *Finder) each(v Value, filter expr, rest []segment) bool {
	if v.t != nil && !f.spend(v.Len()) { // the members are put in order first
		return false
	}

	i := 0
	for name, child := range v.children {
		s := step{name: name}
		if name == nil {
			s.index = i
		}

		if !f.spend(1 + len(name)/bytesPerStep) {
			return false
		}
		passes := filter == nil || f.holds(filter, child)
		if passes && !f.enter(s, child, rest) {
			return false
		}
		i++
	}
	// Spending nothing only checks whether a filter has failed or has exhausted the budget.
	return f.spend(0)
}

// slice evaluates the remaining segments on the elements of array v that [start:end:stride] selects, and reports
// whether the search may continue. A negative bound counts from the end.
func (f *Finder) slice(v Value, s *segment, rest []segment) bool {
	n := v.Len()
	within := func(i int) int {
		if i < 0 {
			return max(0, i+n)
		}
		return min(i, n)
	}
	start, end := within(s.step.index), within(s.end)
	i, ok := start, f.spend(2*v.StepsToEnter())
	v.elementsFrom(start, func(_ []byte, child Value) bool {
		if i < end {
			ok = f.spend(1) && ((i-start)%s.stride != 0 || f.enter(step{index: i}, child, rest))
		}
		i++
		return ok && i < end
	})
	return ok
}

// enter evaluates the remaining path segments on child. If locations are needed, it records s as the step to that
// child.
func (f *Finder) enter(s step, child Value, rest []segment) bool {
	if !f.locates || f.isInner {
		return f.walk(rest, child)
	}
	f.trail = append(f.trail, place{step: s})
	ok := f.walk(rest, child)
	f.trail[len(f.trail)-1] = place{}
	f.trail = f.trail[:len(f.trail)-1]
	return ok
}

// match records v as a result of the path, or as an operand while a filter is evaluated. It reports whether the search
// may continue.
func (f *Finder) match(v Value) bool {
	if len(f.Matches)+len(f.values) >= MatchesMax || len(f.places) >= 2*MatchesMax {
		f.err = ErrMatches
		return false
	}
	if f.isInner {
		f.values = append(pieces.Reserve(f.values, 1, f.budget.yield), v)
		return f.spend(1)
	}

	// f.trail is the path from the root to v. Add those of its steps to f.places that no earlier match has added. In
	// the trail, the field parent holds the step's own index in f.places, or 0 if the step is not there yet.
	first := len(f.trail)
	for first > 0 && f.trail[first-1].parent == 0 {
		first--
	}
	var at int32
	if first > 0 {
		at = f.trail[first-1].parent
	}

	f.places = pieces.Reserve(f.places, len(f.trail)-first, f.budget.yield)
	for i := first; i < len(f.trail); i++ {
		f.places = append(f.places, place{f.trail[i].step, at, int32(i + 1)})
		at = int32(len(f.places) - 1)
		f.trail[i].parent = at
	}

	f.Matches = append(pieces.Reserve(f.Matches, 1, f.budget.yield), Match{v, at})
	return f.spend(4)
}

// appendSteps appends the names and indexes that lead from the root to m. REQUIRES: steps is empty.
func (f *Finder) appendSteps(steps []step, m Match) []step {
	for at := m.place; at != 0; at = f.places[at].parent {
		steps = append(steps, f.places[at].step)
	}
	slices.Reverse(steps)
	return steps
}

// KeepOutermost removes duplicate matches of p, and matches nested inside other matches. REQUIRES: the matches come
// from Locate.
func (f *Finder) KeepOutermost(p *Path) {
	if !p.mayOverlap || len(f.Matches) < 2 {
		return
	}

	type key struct {
		parent, index int32
		name          string
	}
	// The map grows in small steps. With a size hint, Go would initialize all of it without a chance to yield.
	first := map[key]int32{}
	same := make([]int32, len(f.places)) // same[i] is the first place with the same path from the root as place i.
	for i := 1; i < len(f.places); i++ {
		at := f.places[i]
		k := key{same[at.parent], int32(at.index), string(at.name)}
		if same[i] = first[k]; same[i] == 0 {
			same[i], first[k] = int32(i), int32(i)
		}
		f.budget.Spend(4)
	}

	isMatch, isInside := make([]bool, len(f.places)), make([]bool, len(f.places))
	f.Matches = slices.DeleteFunc(f.Matches, func(m Match) bool {
		repeats := isMatch[same[m.place]]
		isMatch[same[m.place]] = true
		f.budget.yield(1)
		return repeats
	})

	// A parent precedes its children in f.places, so one pass finds all places that are inside a match.
	for i := 1; i < len(f.places); i++ {
		parent := f.places[i].parent
		isInside[i] = isInside[parent] || isMatch[same[parent]]
		f.budget.yield(1)
	}
	f.Matches = slices.DeleteFunc(f.Matches, func(m Match) bool {
		f.budget.yield(1)
		return isInside[m.place]
	})
}

// InnerFirst appends the numbers of the matches in an order in which no change moves a later match: deep ones first,
// and elements from the end. REQUIRES: Locate.
func (f *Finder) InnerFirst(order []int) []int {
	order = slices.Grow(order, len(f.Matches))
	for i := range f.Matches {
		order = append(order, i)
		f.budget.yield(1)
	}
	slices.SortFunc(order, func(i, j int) int {
		f.budget.progress(1)
		a, b := &f.places[f.Matches[i].place], &f.places[f.Matches[j].place]
		return cmp.Or(int(b.depth-a.depth), b.index-a.index, i-j)
	})
	return order
}
