package value

import "slices"

// A table that a command creates is staged first: its segments have their indexes, but share one run of entries in the
// Workspace, so a split moves no entries. Reading a staged table is no different. Any change other than a new short
// entry settles it, which gives each segment its own data. The segments are those that set alone would make.

// stagedEntriesMax and stagedBytesMax bound the time that settling takes, since it cannot be suspended.
const (
	stagedEntriesMax = 16 << 10
	stagedBytesMax   = 1 << 20
)

// newTable returns an empty table, for put. finishTable must follow.
func (w *Workspace) newTable() *fieldTable {
	t := newFieldTable(&w.Config.Seed)
	t.staged, w.staged = true, w.staged[:0]
	return t
}

// put is fieldTable.set, and is faster for a table from newTable.
func (w *Workspace) put(t *fieldTable, field, value []byte) bool {
	if !t.staged || len(field)+len(value) > entryInlineMax ||
		t.count >= stagedEntriesMax || len(w.staged) >= stagedBytesMax {
		return t.set(field, value)
	}
	hash := hashField(t.seed, field)
	s := t.dir[t.place(hash)]
	i, _, found := s.find(hash, field)
	if found {
		return t.set(field, value)
	}
	offset := uint32(len(w.staged))
	w.staged = appendEntry(w.staged, field, value)
	s.data = w.staged
	t.insert(s, i, hash, offset, len(field)+len(value))
	return true
}

// finishTable makes a table independent of w. t may be nil.
func (w *Workspace) finishTable(t *fieldTable) {
	if t != nil && t.staged {
		t.settle()
	}
	if cap(w.staged) > bufferBytesMax {
		w.staged = nil
	}
}

// splitStaged returns the two halves of a staged segment. The lower half is s itself.
func splitStaged(s *segment, cut int) (low, high *segment) {
	s.depth++
	high = &segment{token: s.token, depth: s.depth, data: s.data}
	high.index = append(make([]uint64, 0, segmentMax+1), s.index[cut:]...)
	s.index = s.index[:cut]
	return s, high
}

// settle gives each segment of a staged table its own data, with the room that a split leaves.
func (t *fieldTable) settle() {
	t.staged = false
	t.segments(func(s *segment) bool {
		size := s.sizeOf(s.index)
		if s.depth > 0 {
			size += size / 4
		}
		if room := indexRoom(len(s.index)); s.depth > 0 && cap(s.index) > room+room/8 {
			s.index = append(make([]uint64, 0, room), s.index...)
		}
		s.data = s.pack(slices.Grow([]byte(nil), size))
		return true
	})
}
