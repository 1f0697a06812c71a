package keyspace

import "math"

// A Space keeps two sums over its keys: Record.Size, by which feature levels up to 5 account for memory, and the
// footprint. Both are always up to date, so raising the level needs no walk over the keys.

// Footprint returns the estimated heap of all keys, in bytes.
func (s *Space) Footprint() int {
	s.settle()
	return s.footprints.total()
}

// UnblessedFootprint returns the footprint of the keys that are not blessed, or only of those with a deadline among
// them.
func (s *Space) UnblessedFootprint(onlyExpiring bool) int {
	s.settle()
	return s.footprints.unblessed(onlyExpiring)
}

// FootprintAt returns the footprint of the key that ref names.
func (s *Space) FootprintAt(ref Ref) int {
	s.settle()
	return s.At(ref).footprint()
}

// FootprintOf returns the footprint of a key, or 0 if the key is absent.
func (s *Space) FootprintOf(key []byte) int {
	s.settle()
	if r, found := s.Get(key); found {
		return r.footprint()
	}
	return 0
}

// settle measures the modified objects again, so that the memory totals of the Space are current.
func (s *Space) settle() {
	if len(s.dirty) > 0 {
		s.recountDirty()
	}
}

// footprinter is an Object that estimates its own heap, without its key, in constant time. The footprint of any other
// Object is its accounted size (sizeOf).
type footprinter interface{ Footprint() int }

// heapUnit is the unit of side.heap, in bytes. It lets that field fit into the padding of its struct.
const heapUnit = 16

// measure stores the current size and heap footprint of the entry's object in the entry.
func (x *side) measure() {
	x.bytes = sizeOf(x.obj)
	heap := x.bytes
	if obj, ok := x.obj.(footprinter); ok {
		heap = obj.Footprint()
	}
	x.heap = heapUnits(heap)
}

func heapUnits(heap int) uint32 { return uint32(min(uint64(heap+heapUnit/2)/heapUnit, math.MaxUint32)) }

func (r Record) class() evictionClass {
	return evictionClass(r.b[0]/flagDeadline&1)*classExpires | evictionClass(r.blessing())*classBlessed
}

// sizes returns the two memory estimates of a record in bytes: Record.Size and the heap footprint. For an object, both
// use the last measurement, which may be older than the last change.
func (r Record) sizes() (size, heap int) {
	from, _, end := offsets(r.b)
	n := end - from
	if r.isInlined() {
		n = len(r.Key())
		size, heap = objectSizes(r.inlinedHead())
	} else if r.x != nil {
		n = len(r.Key()) + len(r.Value())
		if r.x.obj != nil {
			size, heap = objectSizes(r.x.bytes, r.x.heap)
		}
	}
	if r.b[0]&flagDeadline != 0 {
		heap += deadlineFootprint
	}
	return size + recordOverhead + n, heap + footprintOfBytes(n)
}

// objectSizes returns what an object adds to the two estimates, given its size and its footprint in units of heapUnit.
func objectSizes(bytes int, units uint32) (size, heap int) {
	return sideOverhead + bytes, objectFootprint + int(units)*heapUnit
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
