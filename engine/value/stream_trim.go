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
	return t.ByLength && int64(s.Length) > t.MaxLen || t.ByID && s.Length > 0 && s.First.Before(t.MinID)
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

		whole := t.ByLength && int64(s.Length-n.live) >= t.MaxLen || t.ByID && n.last.Before(t.MinID)
		if !whole {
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
	if !t.ByID { // a removed entry may end a trim by ID, and skipped differs between replicas
		pos += n.skipped
	}

	for pos < len(n.buf) {
		e := n.entry(pos)
		if t.ByLength && int64(s.Length) <= t.MaxLen || t.ByID && !e.ID.Before(t.MinID) {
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
