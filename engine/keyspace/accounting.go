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

// settled converts its argument to a *Space and measures the modified objects again, so that the memory totals of the
// Space are current.
func settled(space any) *Space {
	s := space.(*Space)
	if len(s.dirty) > 0 {
		s.recountDirty()
	}
	return s
}

// heapUnit is the unit of side.heap, in bytes. It lets that field fit into the padding of its struct.
const heapUnit = 16

// measure stores the current size and heap footprint of the entry's object in the entry.
func (x *side) measure() {
	x.bytes = sizeOf(x.obj)
	heap := footprint.OfObject(x.obj, x.bytes)
	x.heap = uint32(min(uint64(heap+heapUnit/2)/heapUnit, math.MaxUint32))
}

func (r Record) class() footprint.Class {
	return footprint.Class(r.b[0]/flagDeadline&1)*footprint.Expires | footprint.Class(r.blessing())*footprint.Blessed
}

// sizes returns the two memory estimates of a record in bytes: Record.Size and the heap footprint. For an object, both
// use the last measurement, which may be older than the last change.
func (r Record) sizes() (size, heap int) {
	from, _, end := offsets(r.b)
	n := end - from
	if r.x != nil {
		n = len(r.Key()) + len(r.Value())
		if r.x.obj != nil {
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

// count adds a record to the memory totals of the Space if sign is 1, and subtracts the record if sign is -1. Callers
// subtract a live record before they change its lengths or its footprint class, and add it again afterwards.
func (s *Space) count(r Record, sign int) {
	size, heap := r.sizes()
	s.data += sign * size
	s.footprints[r.class()] += sign * heap
	if r.x != nil {
		r.x.class = r.class()
	}
}

// changeDeadline changes the deadline of a live record in place and updates the memory totals. It returns false, and
// changes nothing, if the record would no longer fit its slot.
func (s *Space) changeDeadline(r Record, ms int64) bool {
	if (r.deadline() != 0) == (ms != 0) {
		return r.setDeadline(ms)
	}
	s.count(r, -1)
	fits := r.setDeadline(ms)
	s.count(r, 1)
	return fits
}
