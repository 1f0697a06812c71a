package value

// This file tracks a consumer group's entries-read counter and lag. Entries that were removed before delivery count as
// read. Advance and Lag miscount trimmed entries, and remain for replaying old logs. AdvanceExactly and ExactLag
// either give the correct result or report that it is unknown.

// AdvanceExactly updates a group's last delivered ID and entries-read counter when an entry is delivered. Unlike
// Advance, it accounts for trimmed entries. REQUIRES: g is from MutableGroup.
func (s *Stream) AdvanceExactly(g *StreamGroup, id StreamID) {
	if !g.Last.Before(id) {
		return
	}
	if s.canCountOn(g) {
		g.Read++
	} else {
		g.Read = s.readUpTo(id)
	}
	g.Last = id
}

// ExactLag returns how many entries the group has not delivered yet; false if removed entries make it impossible to
// say.
func (s *Stream) ExactLag(g *StreamGroup) (int64, bool) {
	switch {
	case s.Length == 0:
		return 0, true
	case g.Last.Before(s.First):
		return int64(s.Length), s.MaxRemoved.Before(s.First)
	case s.canCountOn(g):
		return s.Added - g.Read, true
	}
	read := s.readUpTo(g.Last)
	return s.Added - read, read != ReadUnknown
}

// canCountOn reports whether the group's entries-read counter is reliable: it is known, and no entry from the group's
// position onwards has been deleted or trimmed.
func (s *Stream) canCountOn(g *StreamGroup) bool {
	return g.Read != ReadUnknown && !g.Last.Before(s.First) && !s.gapsFrom(g.Last)
}

// Advance updates a group's last delivered ID and entries-read counter when an entry is delivered. It miscounts
// trimmed entries and remains for old logs; see AdvanceExactly. REQUIRES: g is from MutableGroup.
func (s *Stream) Advance(g *StreamGroup, id StreamID) {
	if !g.Last.Before(id) {
		return
	}
	if g.Read != ReadUnknown && !s.gapsFrom(id) {
		g.Read++
	} else if s.Added != 0 {
		g.Read = s.readUpTo(id)
	}
	g.Last = id
}

// gapsFrom reports whether XDEL may have removed an entry at or after the given ID. If so, the counters do not tell
// how many entries follow the ID.
func (s *Stream) gapsFrom(id StreamID) bool {
	mayHaveGaps := s.Length > 0 && !s.MaxRemoved.IsZero() && !s.MaxRemoved.Before(s.First)
	return mayHaveGaps && !s.MaxRemoved.Before(id)
}

// readUpTo returns how many entries were ever added up to an ID; ReadUnknown if removed
// entries make it impossible to say.
func (s *Stream) readUpTo(id StreamID) int64 {
	switch {
	case s.Added == 0:
		return 0
	case s.Length == 0 && !s.Last.Before(id):
		return s.Added
	case id == s.Last:
		return s.Added
	case s.Last.Before(id):
		return ReadUnknown
	case s.MaxRemoved.IsZero() || s.MaxRemoved.Before(s.First):
		// The remaining entries have no gaps, so all removed entries precede the first one.
		if id.Before(s.First) {
			return s.Added - int64(s.Length)
		} else if id == s.First {
			return s.Added - int64(s.Length) + 1
		}
	}
	return ReadUnknown
}

// Lag returns how many entries the group has not delivered yet; false if removed entries
// make it impossible to say.
func (s *Stream) Lag(g *StreamGroup) (int64, bool) {
	if s.Added == 0 {
		return 0, true
	}
	if g.Read != ReadUnknown && !s.gapsFrom(g.Last) {
		return s.Added - g.Read, true
	}
	read := s.readUpTo(g.Last)
	return s.Added - read, read != ReadUnknown
}
