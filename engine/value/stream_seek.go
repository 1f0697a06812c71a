package value

// Entries are found here by their IDs. Only entries that are not removed guide a search: after XSETID, a new entry may
// have a lower ID than a removed one before it.

// intAt returns the integer at pos, and the position of the next element.
func intAt(p []byte, pos int) (n uint64, next int) {
	if c := p[pos]; c < 0x80 {
		return uint64(c), pos + 2
	}
	e, next := elementAt(p, pos)
	return uint64(e.Num), next
}

// skipElements returns the position n elements after pos.
func skipElements(p []byte, pos, n int) int {
	for ; n > 0; n-- {
		switch c := p[pos]; {
		case c < 0x80:
			pos += 2
		case c < 0xC0:
			pos += int(c) - 0x80 + 2
		default:
			pos = elementSkip(p, pos)
		}
	}
	return pos
}

// header decodes the ID and flags of the entry at offset pos. body is the offset of the entry's values, or of its
// field count if it has its own fields.
func (n *streamNode) header(pos int) (id StreamID, flags uint64, body int) {
	if h := n.buf[pos:]; len(h) > 4 && h[0]|h[2]|h[4] < 0x80 {
		return StreamID{n.ID.Ms + uint64(h[2]), n.ID.Seq + uint64(h[4])}, uint64(h[0]), pos + 6
	}
	flags, pos = intAt(n.buf, pos)
	ms, pos := intAt(n.buf, pos)
	seq, pos := intAt(n.buf, pos)
	return StreamID{n.ID.Ms + ms, n.ID.Seq + seq}, flags, pos
}

// after returns the offset of the next entry, given the flags and body offset that header returned for the current
// entry.
func (n *streamNode) after(flags uint64, body int) int {
	if flags&flagSameFields != 0 {
		return skipElements(n.buf, body, n.nfields+1)
	}
	fields, body := intAt(n.buf, body)
	return skipElements(n.buf, body, 2*int(fields)+1)
}

// seekFrom scans from offset pos, and returns the offset of the first undeleted entry whose ID is at least id, or
// len(n.buf).
func (n *streamNode) seekFrom(pos int, id StreamID) int {
	for pos < len(n.buf) {
		there, flags, body := n.header(pos)
		if flags&flagRemoved == 0 && !there.Before(id) {
			break
		}
		pos = n.after(flags, body)
	}
	return pos
}

// seek returns the offset of the node's first undeleted entry whose ID is at least id, or len(n.buf). It scans from
// the end of the node that seems nearer.
func (n *streamNode) seek(id StreamID) int {
	fromHead, fromEnd := id.Ms-n.ID.Ms, n.last.Ms-id.Ms
	if n.ID.Ms == n.last.Ms {
		fromHead, fromEnd = id.Seq-n.ID.Seq, n.last.Seq-id.Seq
	}
	if !n.ID.Before(id) || id.Before(n.last) && fromHead/2 <= fromEnd { // a step backwards takes longer
		return n.seekFrom(n.head+n.skipped, id)
	}

	found := len(n.buf)
	for pos := found; pos > n.head+n.skipped; {
		pos = n.before(pos)
		if there, flags, _ := n.header(pos); flags&flagRemoved == 0 {
			if there.Before(id) {
				break
			}
			found = pos
			if there == id {
				break
			}
		}
	}
	return found
}

// entryIf returns the entry at offset pos if its ID equals id. It returns false otherwise, and if pos is the end of
// the node.
func (n *streamNode) entryIf(pos int, id StreamID) (StreamEntry, bool) {
	if pos < len(n.buf) {
		if e := n.entry(pos); e.ID == id {
			return e, true
		}
	}
	return StreamEntry{}, false
}

// StreamFinder looks up a series of stream entries. Each search resumes at the previous hit, so ascending IDs are
// found quickly. It is valid until entries are added or removed.
type StreamFinder struct {
	s    *Stream
	last StreamEntry
}

// Finder returns a StreamFinder for the stream.
func (s *Stream) Finder() StreamFinder { return StreamFinder{s: s} }

// Find returns the entry with the given ID, whether it exists, and the metered cost of the lookup, which equals
// Stream.StepsToFind.
func (f *StreamFinder) Find(id StreamID) (e StreamEntry, found bool, steps int) {
	// If id lies at or after the previous result in the same node, the search resumes there.
	n := f.last.node
	if n != nil && !id.Before(f.last.ID) && !n.last.Before(id) {
		pos := f.last.next
		if id == f.last.ID {
			pos = f.last.pos
		}
		e, found = n.entryIf(n.seekFrom(pos, id), id)
	}

	if !found {
		if n = f.s.nodeOf(id); n != nil {
			e, found = n.entryIf(n.seek(id), id)
		}
	}
	if found {
		f.last = e
	}
	return e, found, n.stepsToFind()
}
