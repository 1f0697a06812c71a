package value

// StreamTrim are the options of XTRIM, and of XADD for trimming.
type StreamTrim struct {
	ByLength bool // keep the last MaxLen entries
	ByID     bool // keep the entries from MinID on
	MaxLen   int64
	MinID    StreamID
	Approx   bool  // remove whole nodes only
	Limit    int64 // how many entries may be removed; 0: any number
	Refs     StreamRefs

	// Last is set by Trim to the ID of the last entry removed. It stays unset with DropRefs and NoRefs, which update
	// Stream.MaxRemoved instead.
	Last StreamID
}

// Applies reports whether stream s exceeds the MAXLEN or MINID bound of the trim.
func (t *StreamTrim) Applies(s *Stream) bool {
	if t.ByLength && int64(s.Length) > t.MaxLen {
		return true
	}
	return t.ByID && s.Length > 0 && s.First.Before(t.MinID)
}

// Trim removes the oldest entries and returns how many.
func (s *Stream) Trim(t *StreamTrim) (removed int64) {
	if t.Refs != KeepRefs && t.Applies(s) {
		return s.trimReferenced(t)
	}

	for t.Applies(s) {
		head, _ := s.Nodes.Min()
		n := head.node
		if t.Limit != 0 && removed+int64(n.live) > t.Limit {
			break
		}

		isAllSurplus := t.ByLength && int64(s.Length-n.live) >= t.MaxLen
		isAllTooOld := t.ByID && n.last.Before(t.MinID)
		if !isAllSurplus && !isAllTooOld {
			if !t.Approx {
				removed += s.trimNode(n, t)
			}
			break
		}

		removed += int64(n.live)
		t.Last = n.last
		s.drop(n)
		s.findFirst()
	}
	return removed
}

// trimNode removes entries of the first node n until t is satisfied.
func (s *Stream) trimNode(n *streamNode, t *StreamTrim) (removed int64) {
	pos := n.head
	// A trim by ID must not skip the known prefix of deleted entries. One of them may end the trim, and the length of
	// that prefix differs between replicas.
	if !t.ByID {
		pos += n.skipped
	}

	for pos < len(n.buf) {
		e := n.entry(pos)
		if t.stopsAt(e.ID, int64(s.Length)) {
			break
		}

		if !e.removed {
			n = s.mutable(n)
			n.remove(pos)
			s.Length--
			removed++
			t.Last = e.ID
		}
		pos = e.next
	}

	if n.live == 0 { // the entries from MinID on had been removed before
		s.drop(n)
	}
	if removed > 0 {
		s.findFirst()
	}
	return removed
}

// stopsAt reports whether the trim ends before the entry with the given ID, when the stream has length entries left.
func (t *StreamTrim) stopsAt(id StreamID, length int64) bool {
	if t.ByLength && length <= t.MaxLen {
		return true
	}
	return t.ByID && !id.Before(t.MinID)
}
