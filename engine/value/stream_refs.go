package value

// StreamRefs says what happens to the references to an entry that is removed: groups refer to it
// while it is pending, or still to be delivered.
type StreamRefs int

const (
	KeepRefs StreamRefs = iota // it stays pending
	DropRefs                   // it is no longer pending in any group
	NoRefs                     // it is removed only if no group refers to it
)

// IsReferenced reports whether a group has not delivered an entry yet, or has it pending.
func (s *Stream) IsReferenced(id StreamID) (found bool) {
	s.Groups.Scan(func(x StreamGroupItem) bool {
		_, pending := x.Group.Pending.Get(PendingEntry{ID: id})
		found = pending || x.Group.Last.Before(id)
		return !found
	})
	return found
}

// RemoveReferenced removes an entry, if refs permits that.
func (s *Stream) RemoveReferenced(id StreamID, refs StreamRefs) (removed bool) {
	switch refs {
	case NoRefs:
		if s.IsReferenced(id) {
			return false
		}
	case DropRefs:
		for _, x := range s.Groups.Items() {
			if _, pending := x.Group.Pending.Get(PendingEntry{ID: id}); pending {
				s.Acknowledge(s.MutableGroup(x.Group), id)
			}
		}
	}
	return s.Remove(id)
}

// trimReferenced is Trim for all t.Refs but KeepRefs. It looks at each entry, and never leaves more than
// it must.
func (s *Stream) trimReferenced(t *StreamTrim) int64 {
	var ids []StreamID
	s.Ascend(StreamID{}, StreamIDMax, func(e StreamEntry) bool {
		n := int64(len(ids))
		if t.ByLength && int64(s.Length)-n <= t.MaxLen || t.ByID && !e.ID.Before(t.MinID) || t.Limit != 0 && n == t.Limit {
			return false
		}
		if t.Refs != NoRefs || !s.IsReferenced(e.ID) {
			ids = append(ids, e.ID)
		}
		return true
	})
	for _, id := range ids {
		s.RemoveReferenced(id, t.Refs)
	}
	return int64(len(ids))
}

// TrimmedByNodes returns the entries that a trim with DropRefs or NoRefs removes, and calls visit for each examined
// entry. As in Redis, t.Limit counts whole nodes, and the trim ends in the first node that a plain trim would keep.
func (s *Stream) TrimmedByNodes(t *StreamTrim, visit func()) (ids []StreamID) {
	var node *streamNode
	isLast := false
	s.Ascend(StreamID{}, StreamIDMax, func(e StreamEntry) bool {
		left := int64(s.Length - len(ids))
		if e.node != node {
			if node = e.node; isLast || t.Limit != 0 && int64(len(ids)+node.live) > t.Limit {
				return false
			}
			isLast = t.ByLength && left-int64(node.live) < t.MaxLen || t.ByID && !node.last.Before(t.MinID)
		}
		if t.ByLength && left <= t.MaxLen || t.ByID && !e.ID.Before(t.MinID) {
			return false
		}
		if visit(); t.Refs != NoRefs || !s.IsReferenced(e.ID) {
			ids = append(ids, e.ID)
		}
		return true
	})
	return ids
}
