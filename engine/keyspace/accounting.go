package keyspace

import (
	"math"

	"github.com/laurocaetano/foxtail/engine/internal/footprint"
)

// A Space keeps two sums over its keys: Record.Size, by which feature levels up to 5 account for memory, and the
// footprint. Both are always up to date, so raising the level needs no walk over the keys.

func init() {
	footprint.OfSpace = func(space any) *footprint.Sums { return &settled(space).footprints }
	footprint.OfRef = func(space any, ref uint64) int { return settled(space).At(Ref(ref)).footprint() }
	footprint.OfKey = func(space any, key []byte) int {
		if r, found := settled(space).Get(key); found {
			return r.footprint()
		}
		return 0
	}
}

// settled returns a *Space whose changed objects have been counted.
func settled(space any) *Space {
	s := space.(*Space)
	if len(s.dirty) > 0 {
		s.recountDirty()
	}
	return s
}

// heapUnit is the unit of side.heap, in bytes. It lets that field fit into the padding of its struct.
const heapUnit = 16

// measure notes the present size of the entry's object.
func (x *side) measure() {
	x.bytes = sizeOf(x.obj)
	heap := footprint.OfObject(x.obj, x.bytes)
	x.heap = uint32(min(uint64(heap+heapUnit/2)/heapUnit, math.MaxUint32))
}

func (r Record) class() footprint.Class {
	return footprint.Class(r.b[0]/flagDeadline&1)*footprint.Expires | footprint.Class(r.blessing())*footprint.Blessed
}

// sizes returns Size and the footprint, by the size that an object had when it was last measured.
func (r Record) sizes() (size, heap int) {
	from, _, end := offsets(r.b)
	n := end - from
	if r.x != nil {
		if n = len(r.Key()) + len(r.Value()); r.x.obj != nil {
			size, heap = sideOverhead+r.x.bytes, footprint.ObjectOverhead+int(r.x.heap)*heapUnit
		}
	}
	if r.b[0]&flagDeadline != 0 {
		heap += footprint.DeadlineOverhead
	}
	return size + recordOverhead + n, heap + footprint.OfBytes(n)
}

func (r Record) footprint() int {
	_, heap := r.sizes()
	return heap
}

// count adds a record to the sums if sign is 1, and takes the record out if sign is -1. A live record must be out of
// the sums while its lengths or its class change.
func (s *Space) count(r Record, sign int) {
	size, heap := r.sizes()
	s.data += sign * size
	s.footprints[r.class()] += sign * heap
	if r.x != nil {
		r.x.class = r.class()
	}
}

// changeDeadline is Record.setDeadline for a live record.
func (s *Space) changeDeadline(r Record, ms int64) bool {
	if (r.deadline() != 0) == (ms != 0) {
		return r.setDeadline(ms)
	}
	s.count(r, -1)
	fits := r.setDeadline(ms)
	s.count(r, 1)
	return fits
}
