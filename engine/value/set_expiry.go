package value

// Members of sets that expire. They are kept as fields of hashes are: see timedValue.

func (s *Set) hidesSome() bool { return s.timed != nil && s.timed.due > 0 }

// Hide hides members that are past their deadline. REQUIRES: s is from ReadSet.
func (s *Set) Hide(nowMs int64) {
	if s.timed != nil {
		s.timed = s.timed.hiding(nowMs)
	}
}

// HasDeadlines reports whether some member has an expiry time. Hidden members do not count.
func (s *Set) HasDeadlines() bool {
	if s.timed == nil {
		return false
	}
	_, d := s.timed.view(new(fieldDeadlines))
	return d.len() > s.timed.due
}

// Deadline returns a member's expiry time in Unix milliseconds, or 0 if it has none.
func (s *Set) Deadline(member []byte) int64 {
	return s.timed.deadline(s.blob, s.table, member, &s.deadlineSearch)
}

// SetDeadline sets a member's expiry time, or removes it if unixMs is 0. REQUIRES: s is from Workspace.Set, and the
// member exists unless unixMs is 0.
func (s *Set) SetDeadline(member []byte, unixMs int64) {
	switch {
	case s.timed == nil && unixMs == 0:
		return
	case s.timed == nil:
		s.beginDeadlines()
	}
	if s.table == nil {
		find := func() int { return s.search.find(s.blob, 1, want(member)) }
		s.timed.deadlines.setListed(s.work.Config, s.blob, member, unixMs, find)
		return
	}
	s.timed.setDeadline(s.work, s.table, member, unixMs, &s.deadlineSearch)
}

// beginDeadlines prepares the set for its first member deadline. An intset cannot have deadlines, so it is converted
// to a listpack or a hash table.
func (s *Set) beginDeadlines() {
	limits := &s.work.Config.Limits
	switch {
	case s.kind != setInts:
	case s.Len() <= limits.SetMaxListpackEntries && s.textMax() <= limits.SetMaxListpackValue:
		s.toPack()
	default:
		s.spread()
	}
	s.timed, s.kept = s.work.newTimedValue(s.blob, s.table), false
	s.blob = s.timed.pack
}

// DeleteDue deletes expired members, earliest first and up to the given limit, and returns their number. It passes
// each deleted member to the callback gone. REQUIRES: s is from Workspace.Set, and has had a deadline.
func (s *Set) DeleteDue(nowMs int64, limit int, gone func(member []byte)) int {
	return s.timed.popDue(&s.blob, nowMs, limit, func(member []byte) {
		s.Remove(member)
		gone(member)
	})
}
