// Package indextimes remembers when the entries of a log were written, in bounded memory.
package indextimes

import "sort"

// Times maps Raft log indexes to approximate times. OBJECT IDLETIME needs the mapping, because a key stores only the
// index of its last write. Times is part of the replicated state. It keeps at most one sample per second, and thins
// out older samples to bound its size.
type Times struct {
	Marks []Mark // ascending in both fields
}

// Mark is one sample of Times: the index and timestamp of a log entry.
type Mark struct {
	Index  uint64
	UnixMs int64
}

const (
	// MarksMax bounds the length of Times.Marks.
	MarksMax   = 2048
	markStepMs = 1000
)

// Note records the timestamp of the log entry at index, unless the previous sample is less than a second older.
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

// thin frees space by dropping every other sample from the oldest three quarters of a.Marks.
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

// TimeOf returns the approximate Unix time in milliseconds of the log entry at index, from the last sample at or
// before that entry. Without such a sample, it returns the parameter none.
func (a *Times) TimeOf(index uint64, none int64) int64 {
	i := sort.Search(len(a.Marks), func(i int) bool { return a.Marks[i].Index > index })
	if i == 0 {
		return none
	}
	return a.Marks[i-1].UnixMs
}
