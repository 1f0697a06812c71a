package value

import (
	"slices"

	"github.com/laurocaetano/foxtail/engine/internal/room"
)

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
	w.staged = w.staged[:0]
	t.staged, t.flat = true, room.SmallOf(w.staged)
	return t
}

// put is fieldTable.set, and is faster for a table from newTable.
func (w *Workspace) put(t *fieldTable, field, value []byte) bool {
	if t.staged && t.isFlat() {
		if isNew, ok := t.flatSet(field, value); ok {
			w.staged = t.flat.Bytes()
			return isNew
		}
	}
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

// settle gives a staged table its own data. It leaves no spare room there, because many tables never grow.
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
