package keyspace

import "math"

// DueCursor is a position in the order of deadlines (K8). The zero value is before all of them.
type DueCursor struct {
	ms   int64
	hash uint32
}

func (c DueCursor) isBefore(d deadlineItem) bool {
	return c.ms < d.ms || c.ms == d.ms && c.hash < d.ref.Hash()
}

// EachDueKey calls f for the keys after cursor c whose deadline is not after nowMs, and advances the cursor past them.
// After f returns false, f is still called for the remaining keys with the same deadline and hash, because the cursor
// cannot point between them. f must not change s.
func (s *Space) EachDueKey(c *DueCursor, nowMs int64, f func(Record) bool) {
	s.eachDue(&s.deadlines, c, nowMs, f)
}

// EachDueElement calls f for the keys after cursor c that contain an element whose deadline is not after nowMs, and
// advances the cursor past them. Keys are ordered by their earliest element deadline. The rules for f are those of
// EachDueKey.
func (s *Space) EachDueElement(c *DueCursor, nowMs int64, f func(Record) bool) {
	s.eachDue(&s.elements, c, nowMs, f)
}

// HasDueAfter reports whether a key or collection element beyond the respective cursor has expired by nowMs.
func (s *Space) HasDueAfter(keys, elements DueCursor, nowMs int64) bool {
	_, hasKey := s.deadlines.firstDue(keys, nowMs)
	_, hasElement := s.elements.firstDue(elements, nowMs)
	return hasKey || hasElement
}

func (s *Space) eachDue(d *deadlines, c *DueCursor, nowMs int64, f func(Record) bool) {
	first, found := d.firstDue(*c, nowMs)
	if !found {
		return
	}
	more := true
	s.ascend(d, first, func(it deadlineItem) bool {
		// The visit ends at the first deadline that is not due. The cursor stores only a deadline and a hash, and the
		// next visit begins after all items with both values. So when f asks to stop, this visit still finishes the
		// items that share both values with the cursor.
		if it.ms > nowMs || !more && c.isBefore(it) {
			return false
		}
		*c = DueCursor{it.ms, it.ref.Hash()}
		more = f(s.At(it.ref)) && more
		return true
	})
}

// firstDue returns the rank of the first deadline after cursor c, and whether such a deadline exists and is at or
// before nowMs.
func (d *deadlines) firstDue(c DueCursor, nowMs int64) (rank int, isDue bool) {
	rank = d.current().rankAfter(newDeadlineItem(c.ms, c.hash, math.MaxUint32))
	ms, found := d.msAt(rank)
	return rank, found && ms <= nowMs
}
