package keyspace

import (
	"slices"

	"github.com/laurocaetano/foxtail/engine/internal/footprint"
)

// side is an entry of the side table: the parts of a record that are not in the arena. Only a Space's owner touches
// refs, the sizes, elementMs and the flags; a snapshot's walker reads the others, which don't change while a snapshot
// may see them (K2).
type side struct {
	*sideBytes
	obj   Object
	epoch uint32 // when it was made: a live snapshot as old or newer may see it
	refs  int32  // records that hold its id; more than one only while a snapshot keeps an older record
	bytes int    // of obj, as last counted
	// elementMs is when the first element of obj expires, as Space.elements has it; 0: none does.
	elementMs int64
	heap      uint32          // the footprint of obj in units of heapUnit, as last counted
	class     footprint.Class // of the live record
	dirty     bool            // in Space.dirty: obj may have changed since

	shared bool // others may refer to data or obj, so these must never change
	// lacksRoom says that the spare capacity of data belongs to an entry that has succeeded this one.
	lacksRoom bool
}

// sideBytes has the parts of an entry that an object with a short key lacks. All such entries share noSideBytes, which
// is never written, and so take half the memory.
type sideBytes struct {
	key  []byte // a long key, never changed
	data []byte // a big value
}

var noSideBytes sideBytes

// newSide returns an entry for a record with these flags.
func newSide(flags uint64, epoch uint32) *side {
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
	bytes   int // of keys, data and entries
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
	if x.refs--; x.refs > 0 {
		return
	}
	t.bytes -= sideOverhead + cap(x.key) + cap(x.data)
	t.objects -= x.bytes
	x.dirty = false
	t.entries[id] = nil
	t.ids = append(t.ids, id)
}

// sidePinned reports whether x, the entry of the live record h, must not change: a snapshot, a savepoint or another
// record may have it.
func (s *Space) sidePinned(h handle, x *side) bool {
	sn := s.newest()
	return x.shared || x.refs > 1 || sn != nil && x.epoch <= sn.epoch || s.journal.keeps(h)
}

// heldMax is how many of the objects that were last handed out may still change. They are counted again on each
// request, so DataBytes does not depend on whether somebody has asked in the middle of a command (K5).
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

// recountDirty counts the bytes of changed objects again. The last heldMax objects stay dirty.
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
