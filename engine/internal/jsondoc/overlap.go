package jsondoc

import (
	"bytes"
	"iter"
	"slices"
)

// This file compares the path of a write with a path that somebody reads, so that a search index can tell which of its
// values a write may have changed.

// PlainSizeMax is the document size up to which evaluating a plain path (see IsPlain) never exceeds the step limit of
// BudgetFor.
const PlainSizeMax = 16 << 20

// plainNamesMax limits the total bytes of member names in a path with wildcards for which IsPlain is true, because
// each name costs steps at every value visited.
const plainNamesMax = 256

// IsPlain reports whether a path has only names, indexes, slices and wildcards. Its matches then depend on nothing but
// the values along its way.
func (p *Path) IsPlain() bool {
	names := 0
	for i := range p.segments {
		s := &p.segments[i]
		names += len(s.step.name)
		if s.isRecursive || s.selector == selectIf || s.selector == selectUnion {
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

// Touches reports whether a write or removal at path p may change the values that the path read selects. read must
// satisfy IsPlain. patch is the merge patch if the write is a merge, and nil otherwise.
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

	// A merge leaves the members that the patch does not name unchanged, so follow the rest of read through the patch.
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

// ReadsArray reports how the plain path read relates to the array at path p. The first result is true if read selects
// the array itself. The second is true if read continues from the array with a wildcard and then a static path.
// REQUIRES: p is static.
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

// MayReveal reports whether a write can make p match existing values that it did not match before. This can happen if
// p has a filter, or if p selects by position and the write moves array elements, which shifts indicates.
func (p *Path) MayReveal(shifts bool) bool {
	return slices.ContainsFunc(p.segments, func(s segment) bool {
		selectsByPosition := s.selector != selectAll && s.step.name == nil
		return s.selector == selectIf || shifts && selectsByPosition
	})
}

// Repeats returns an upper bound on the number of times that p can match the same value.
func (p *Path) Repeats() int {
	n, isNested := 1, false
	for i := range p.segments {
		s := &p.segments[i]
		n = min(n*max(len(s.union), 1), MatchesMax)
		if s.isRecursive && isNested {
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
