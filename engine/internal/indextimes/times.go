// Package indextimes remembers when the entries of a log were written, in bounded memory.
package indextimes

import "sort"

// Times maps log indexes to times: a key's version is an index, and OBJECT IDLETIME
// needs a time. It is part of the state. It has at most one mark for each second, and fewer
// for the past, so that its size is bounded.
type Times struct {
	Marks []Mark // ascending in both fields
}

// Mark is the time of one entry.
type Mark struct {
	Index  uint64
	UnixMs int64
}

const (
	// MarksMax bounds the length of Times.Marks.
	MarksMax   = 2048
	markStepMs = 1000
)

// Note adds a mark for an entry, unless the last one is less than a second old.
func (a *Times) Note(index uint64, unixMs int64) {
	n := len(a.Marks)
	if n > 0 && unixMs-a.Marks[n-1].UnixMs < markStepMs {
		return
	}
	if n == MarksMax {
		a.thin()
	}
	a.Marks = append(a.Marks, Mark{index, unixMs})
}

// thin drops every second mark of the older three quarters.
func (a *Times) thin() {
	older := len(a.Marks) * 3 / 4
	kept := a.Marks[:0]
	for i, m := range a.Marks {
		if i >= older || i%2 == 0 {
			kept = append(kept, m)
		}
	}
	a.Marks = kept
}

// TimeOf returns the time of the last mark that is not after an index; none if there is no
// such mark.
func (a *Times) TimeOf(index uint64, none int64) int64 {
	i := sort.Search(len(a.Marks), func(i int) bool { return a.Marks[i].Index > index })
	if i == 0 {
		return none
	}
	return a.Marks[i-1].UnixMs
}
