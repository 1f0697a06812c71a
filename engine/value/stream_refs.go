package value

// StreamRefs selects how deleting a stream entry treats the consumer groups that refer to it. A group refers to an
// entry that is pending or not yet delivered.
type StreamRefs int

const (
	KeepRefs StreamRefs = iota // delete the entry, but leave it in the pending lists
	DropRefs                   // delete the entry, and remove it from all pending lists
	NoRefs                     // delete the entry only if no group refers to it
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

// RemoveReferenced deletes an entry, treats the consumer groups' references to it as refs specifies, and reports
// whether the entry was deleted.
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

// trimReferenced trims the stream under the policies DropRefs and NoRefs, and returns the number of deleted entries.
// It examines entries one by one, and trims exactly even if t.Approx is set.
func (s *Stream) trimReferenced(t *StreamTrim) int64 {
	var ids []StreamID
	s.Ascend(StreamID{}, StreamIDMax, func(e StreamEntry) bool {
		n := int64(len(ids))
		isAtLimit := t.Limit != 0 && n == t.Limit
		if t.stopsAt(e.ID, int64(s.Length)-n) || isAtLimit {
			return false
		}

		// NoRefs spares an entry to which a consumer group still refers.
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
			node = e.node
			exceedsLimit := t.Limit != 0 && int64(len(ids)+node.live) > t.Limit
			if isLast || exceedsLimit {
				return false
			}

			reachesMaxLen := t.ByLength && left-int64(node.live) < t.MaxLen
			reachesMinID := t.ByID && !node.last.Before(t.MinID)
			isLast = reachesMaxLen || reachesMinID
		}

		if t.stopsAt(e.ID, left) {
			return false
		}

		visit()
		// NoRefs spares an entry to which a consumer group still refers.
		if t.Refs != NoRefs || !s.IsReferenced(e.ID) {
			ids = append(ids, e.ID)
		}
		return true
	})
	return ids
}
