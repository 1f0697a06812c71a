package jsondoc

import (
	"bytes"
	"iter"
	"slices"
)

// This file compares the path of a write with a path that somebody reads, so that a search index can tell which of its
// values a write may have changed.

// PlainSizeMax is the size of a document up to which no plain path passes the limit of BudgetFor.
const PlainSizeMax = 16 << 20

// plainNamesMax bounds the names in a plain path with wildcards, as each costs steps at every value that it visits.
const plainNamesMax = 256

// IsPlain reports whether a path has only names, indexes, slices and wildcards. Its matches then depend on nothing but
// the values along its way.
func (p *Path) IsPlain() bool {
	names := 0
	for i := range p.segments {
		s := &p.segments[i]
		if names += len(s.step.name); s.isRecursive || s.selector == selectIf || s.selector == selectUnion {
			return false
		}
	}
	return names <= plainNamesMax || p.IsStatic()
}

// Depth returns how many levels below the root the matches are. If ok is false, they may be at any depth.
func (p *Path) Depth() (levels int, ok bool) {
	return len(p.segments), !slices.ContainsFunc(p.segments, func(s segment) bool { return s.isRecursive })
}

// Below returns the path without its first levels.
func (p *Path) Below(levels int) Path {
	return Path{segments: p.segments[min(levels, len(p.segments)):]}
}

// name returns the one name that a segment selects; nil if it selects in another way.
func (s *segment) name() []byte {
	if s.selector != selectOne {
		return nil
	}
	return s.step.name
}

// Touches reports whether a change or removal of the matches of p may change those of a plain path. If the change is a
// merge, patch is its value, and else nil.
func (p *Path) Touches(read *Path, patch *Value) bool {
	for i := range min(len(p.segments), len(read.segments)) {
		if p.segments[i].isRecursive {
			return true
		}
		if a, b := p.segments[i].name(), read.segments[i].name(); a != nil && b != nil && !bytes.Equal(a, b) {
			return false
		}
	}
	if patch == nil {
		return true
	}
	v := *patch
	for _, s := range read.Below(len(p.segments)).segments {
		if v.Kind() != Object || s.name() == nil {
			break
		}
		if v = v.child(s.step); !v.exists() {
			return false
		}
	}
	return true
}

// ReadsArray reports whether a plain path finds the one match of p itself, or goes into each of its elements by a
// static path. REQUIRES: p is static.
func (p *Path) ReadsArray(read *Path) (itself, elements bool) {
	n := len(p.segments)
	if len(read.segments) < n || !slices.EqualFunc(p.segments, read.segments[:n], func(a, b segment) bool {
		return b.selector == selectOne && a.step.index == b.step.index && bytes.Equal(a.step.name, b.step.name)
	}) {
		return false, false
	}
	rest := read.Below(n + 1)
	return len(read.segments) == n, len(read.segments) > n && read.segments[n].selector == selectAll && rest.IsStatic()
}

// MayReveal reports whether a write can make a path find values that were in the document before: by a filter, or if
// the write shifts elements, by their positions.
func (p *Path) MayReveal(shifts bool) bool {
	return slices.ContainsFunc(p.segments, func(s segment) bool {
		return s.selector == selectIf || shifts && s.selector != selectAll && s.step.name == nil
	})
}

// Repeats returns a bound of how often a path finds one value.
func (p *Path) Repeats() int {
	n, isNested := 1, false
	for i := range p.segments {
		s := &p.segments[i]
		if n = min(n*max(len(s.union), 1), MatchesMax); s.isRecursive && isNested {
			n = min(n*DepthMax, MatchesMax)
		}
		isNested = isNested || s.isRecursive
	}
	return n
}

// ElementsFrom yields the elements of an array from an index on.
func (v Value) ElementsFrom(i int) iter.Seq[Value] {
	return func(yield func(Value) bool) {
		v.elementsFrom(i, func(_ []byte, element Value) bool { return yield(element) })
	}
}

// Scalars calls f for all values at any depth of v that are no containers.
func (v Value) Scalars(f func(Value)) {
	if !v.IsContainer() {
		f(v)
		return
	}
	for _, child := range v.children {
		child.Scalars(f)
	}
}
