package value

import (
	"slices"

	"github.com/laurocaetano/foxtail/engine/internal/room"
)

// A hash table that a command creates starts out staged: its segments have their own indexes, but store their entries
// in one shared Workspace buffer, so splitting a segment moves no entries. A staged table is read like any other. Once
// it has segments, any change except adding a short entry settles the table, which copies each segment's entries into
// its own buffer. The resulting segments are the same as if fieldTable.set had added every entry.

// stagedEntriesMax and stagedBytesMax limit the size of a table that is built in the Workspace buffer, because copying
// the table out of this buffer cannot be interrupted.
const (
	stagedEntriesMax = 16 << 10
	stagedBytesMax   = 1 << 20
)

// newTable returns an empty hash table that borrows the Workspace buffer, to be filled with put. The caller must call
// finishTable afterwards, unless it inlines the table.
func (w *Workspace) newTable() *fieldTable {
	t := w.spareTable
	w.spareTable = nil
	if t == nil {
		t = new(fieldTable)
	}
	*t = *newFieldTable(&w.Config.Seed)
	w.staged = w.staged[:0]
	t.staged, t.flat = true, room.SmallOf(w.staged)
	return t
}

// put sets a field in t and reports whether the field is new. It is faster than fieldTable.set for a table that
// newTable created.
// Such a table is staged: all its segments append their entries to the shared buffer w.staged.
func (w *Workspace) put(t *fieldTable, field, value []byte) bool {
	if t.staged && t.isFlat() {
		if isNew, ok := t.flatSet(field, value); ok {
			w.staged = t.flat.Bytes()
			return isNew
		}
	}

	isBigEntry := len(field)+len(value) > entryInlineMax
	isStagingFull := t.count >= stagedEntriesMax || len(w.staged) >= stagedBytesMax
	if !t.staged || isBigEntry || isStagingFull {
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

// finishTable copies a table's entries out of the Workspace buffer, if they are still there. t may be nil.
func (w *Workspace) finishTable(t *fieldTable) {
	if t != nil && t.staged {
		t.settle()
	}
	if cap(w.staged) > bufferBytesMax {
		w.staged = nil
	}
}

// splitStaged splits a segment at index cut without moving its entries, which are still in the Workspace buffer. It
// reuses s as the lower half.
func splitStaged(s *segment, cut int) (low, high *segment) {
	s.depth++
	high = &segment{token: s.token, depth: s.depth, data: s.data}
	high.index = append(make([]uint64, 0, segmentMax+1), s.index[cut:]...)
	s.index = s.index[:cut]
	return s, high
}

// settle copies the table's entries from the Workspace buffer into buffers that the table owns. It leaves no spare
// capacity, because many tables never grow.
func (t *fieldTable) settle() {
	t.staged, t.flat = false, room.SmallOf(room.Copy(t.flat.Bytes(), 0))
	t.segments(func(s *segment) bool {
		if cap(s.index) > indexRoom(len(s.index)) {
			s.index = slices.Clone(s.index)
		}
		s.data, s.dead = s.pack(room.Copy(nil, s.sizeOf(s.index))), 0
		return true
	})
}
