package core

import "sort"

// indexTimes maps log indexes to times: a key's version is an index, and OBJECT IDLETIME
// needs a time. It is part of the state. It has at most one mark for each second, and fewer
// for the past, so that its size is bounded.
type indexTimes struct {
	marks []ageMark // ascending in both fields
}

type ageMark struct {
	index  uint64
	unixMs int64
}

const (
	ageMarksMax   = 2048
	ageMarkStepMs = 1000
)

// note adds a mark for an entry, unless the last one is less than a second old.
func (a *indexTimes) note(index uint64, unixMs int64) {
	n := len(a.marks)
	if n > 0 && unixMs-a.marks[n-1].unixMs < ageMarkStepMs {
		return
	}
	if n == ageMarksMax {
		a.thin()
	}
	a.marks = append(a.marks, ageMark{index, unixMs})
}

// thin drops every second mark of the older three quarters.
func (a *indexTimes) thin() {
	older := len(a.marks) * 3 / 4
	kept := a.marks[:0]
	for i, m := range a.marks {
		if i >= older || i%2 == 0 {
			kept = append(kept, m)
		}
	}
	a.marks = kept
}

// timeOf returns the time of the last mark that is not after an index; none if there is no
// such mark.
func (a *indexTimes) timeOf(index uint64, none int64) int64 {
	i := sort.Search(len(a.marks), func(i int) bool { return a.marks[i].index > index })
	if i == 0 {
		return none
	}
	return a.marks[i-1].unixMs
}
