package keyspace

import "bytes"

// Range calls f for the keys k with from <= k < to in ascending order, or descending if reverse is set, until f
// returns false. A nil bound is open. f must not change s. As a side effect, Range moves the keys of each unsorted
// bucket that it reaches into the ordered tree.
func (s *Space) Range(from, to []byte, reverse bool, f func(Record) bool) {
	s.flushMoves()
	u := &s.unsorted
	// The leaves must not change if they belong to a snapshot (K2) or an outer Range is iterating over them.
	if s.frozen || u.walking {
		s.merged(from, to, reverse, f, func(f func(Record) bool) { s.walk(from, to, reverse, f) })
		return
	}

	u.walking = true
	defer func() { u.walking = false }()
	more := true
	visit := func(r Record) bool {
		more = f(r)
		return more
	}

	for more { // one bucket at a time, so that only the buckets that are reached get sorted
		i := u.firstOf(from, to, reverse)
		// [start, end) becomes the part of the range inside bucket i, and [from, to) shrinks to the rest.
		start, end, isLast := from, to, true
		hasLowerBucket, hasHigherBucket := i > 0, i+1 < len(u.all)
		if reverse && hasLowerBucket && bytes.Compare(u.all[i].low, from) > 0 {
			start, to, isLast = u.all[i].low, u.all[i].low, false
		} else if !reverse && hasHigherBucket && isBelowBound(u.all[i+1].low, to) {
			end, from, isLast = u.all[i+1].low, u.all[i+1].low, false
		}

		s.emptyBucket(i)
		s.walk(start, end, reverse, visit)
		if isLast {
			return
		}
	}
}

// isBelowBound reports whether key is below the exclusive upper bound of a range. A nil bound is open.
func isBelowBound(key, bound []byte) bool { return bound == nil || bytes.Compare(key, bound) < 0 }

// firstOf returns the number of the bucket in which a Range begins.
func (t *buckets) firstOf(from, to []byte, reverse bool) int {
	if !reverse {
		return t.find(from)
	}
	if to == nil {
		return len(t.all) - 1
	}
	i := t.find(to)
	if i > 0 && bytes.Equal(t.all[i].low, to) {
		i--
	}
	return i
}

// walk calls f for the keys of the ordered tree in [from, to) until f returns false. It skips keys that are still in
// unsorted buckets.
func (s *Space) walk(from, to []byte, reverse bool, f func(Record) bool) {
	if reverse {
		s.descend(from, to, f)
		return
	}
	first := s.order.leafFor(from)
	if first == nil {
		return
	}
	i := s.seek(first, from)
	s.order.tree.Ascend(itemOf(first), func(it leafItem) bool {
		handles := it.l.handles()
		for n := it.l.n(); i < n; i++ {
			r := s.record(handles.at(i))
			if to != nil && bytes.Compare(r.Key(), to) >= 0 || !f(r) {
				return false
			}
		}
		i = 0
		return true
	})
}

// descend implements walk in descending order.
func (s *Space) descend(from, to []byte, f func(Record) bool) {
	var last leaf
	if to != nil {
		last = s.order.leafFor(to)
	} else if it, ok := s.order.tree.Max(); ok {
		last = it.l
	}
	if last == nil {
		return
	}

	end := last.n()
	if to != nil {
		end = s.seek(last, to)
	}

	s.order.tree.Descend(itemOf(last), func(it leafItem) bool {
		handles := it.l.handles()
		if end < 0 {
			end = it.l.n()
		}
		for i := end - 1; i >= 0; i-- {
			r := s.record(handles.at(i))
			if bytes.Compare(r.Key(), from) < 0 || !f(r) {
				return false
			}
		}

		// Only the first visited leaf is cut off at the bound. A negative end stands for the whole leaf.
		end = -1
		return true
	})
}

// Prefix calls f for the keys that begin with p in ascending order until f returns false. f must not change s.
func (s *Space) Prefix(p []byte, f func(Record) bool) { s.Range(p, prefixEnd(p), false, f) }

// prefixEnd returns the least key above all keys that begin with p, nil if there is none.
func prefixEnd(p []byte) []byte {
	for n := len(p); n > 0; n-- {
		if p[n-1] != 0xff {
			end := bytes.Clone(p[:n])
			end[n-1]++
			return end
		}
	}
	return nil
}
