package keyspace

import "slices"

// side is an entry of the side table, which holds the parts of a record that are not in the arena: a long key, a large
// value or an object. Only the goroutine that owns the Space accesses refs, the sizes, elementMs and the flags.
// Snapshot readers use the other fields, which do not change while a snapshot may see them (K2).
type side struct {
	*sideBytes
	obj   Object
	epoch uint64 // Space.epoch at creation; snapshots of this or a later epoch may see the entry
	refs  int32  // number of records that use the entry; above 1 only while an older record is retained
	bytes int    // size of obj when it was last measured
	// elementMs is the earliest deadline of obj's elements as registered in Space.elements, or 0 if no element
	// expires.
	elementMs int64
	heap      uint32        // the footprint of obj in units of heapUnit, as last counted
	class     evictionClass // accounting class of the live record that uses the entry
	dirty     bool          // the entry is in Space.dirty, because obj may have changed since it was measured

	shared bool // others may refer to data or obj, so these must never change
	// lacksRoom forbids appending to data in place, because a newer entry owns the spare capacity of the same array.
	lacksRoom bool
}

// sideBytes holds the long key and the large value of a side table entry. Entries that have neither, which are objects
// with short keys, all point to the read-only noSideBytes and so take half the memory.
type sideBytes struct {
	key  []byte // a long key, never changed
	data []byte // a big value
}

var noSideBytes sideBytes

// newSide allocates a side table entry. The entry gets its own sideBytes only if the record flags indicate a long key
// or a large value.
func newSide(flags uint64, epoch uint64) *side {
	if flags&(flagKeySide|flagValSide) == 0 {
		return &side{sideBytes: &noSideBytes, epoch: epoch}
	}
	both := new(struct {
		entry side
		bytes sideBytes
	})
	both.entry = side{sideBytes: &both.bytes, epoch: epoch}
	return &both.entry
}

// sideOverhead is the memory of an entry without its key and value.
const sideOverhead = 128

type sideTable struct {
	entries []*side // entry 0 is never used
	ids     []uint32
	bytes   int // memory of the entries, including their long keys and large values
	objects int // sum of side.bytes
}

func (t *sideTable) add(x *side) uint32 {
	x.refs = 1
	t.bytes += sideOverhead + cap(x.key) + cap(x.data)
	t.objects += x.bytes
	if n := len(t.ids); n > 0 {
		id := t.ids[n-1]
		t.ids = t.ids[:n-1]
		t.entries[id] = x
		return id
	}
	if t.entries == nil {
		t.entries = make([]*side, 1, 8)
	}
	t.entries = append(t.entries, x)
	return uint32(len(t.entries) - 1)
}

func (t *sideTable) release(id uint32) {
	x := t.entries[id]
	x.refs--
	if x.refs > 0 {
		return
	}
	t.bytes -= sideOverhead + cap(x.key) + cap(x.data)
	t.objects -= x.bytes
	x.dirty = false
	t.entries[id] = nil
	t.ids = append(t.ids, id)
}

// sidePinned reports whether x, the side table entry of the live record h, must be copied before a change because a
// snapshot, a savepoint or another holder may refer to it.
func (s *Space) sidePinned(h handle, x *side) bool {
	sn := s.newest()
	return x.shared || x.refs > 1 || sn != nil && x.epoch <= sn.epoch || s.journal.keeps(h)
}

// heldMax is the number of objects, most recently passed through Mutate or SetObject, that the caller may still
// modify. They are measured again on every size query, so a query in the middle of a command does not affect later
// results of DataBytes (K5).
const heldMax = 4

// markDirty marks an object whose size must be counted again, because the caller may change it.
func (s *Space) markDirty(x *side) {
	if x.dirty && slices.Contains(s.dirty[max(0, len(s.dirty)-1):], x) {
		return
	}
	if len(s.dirty) >= 64 {
		s.recountDirty()
	}
	x.dirty = true
	s.dirty = append(s.dirty, x)
}

// recountDirty measures the possibly modified objects again and updates the memory totals. The last heldMax objects
// stay marked as dirty, because the caller may still modify them.
func (s *Space) recountDirty() {
	var held [heldMax]*side
	first := heldMax
	for _, x := range slices.Backward(s.dirty) {
		if !x.dirty {
			continue
		}
		x.dirty = false
		bytes, heap := x.bytes, x.heap
		x.measure()
		s.data += x.bytes - bytes
		s.sides.objects += x.bytes - bytes
		s.footprints[x.class] += (int(x.heap) - int(heap)) * heapUnit
		if first > 0 {
			first--
			held[first] = x
		}
	}
	clear(s.dirty)
	s.dirty = s.dirty[:0]
	for _, x := range held[first:] {
		x.dirty = true
		s.dirty = append(s.dirty, x)
	}
}
