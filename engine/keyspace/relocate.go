package keyspace

import "github.com/laurocaetano/foxtail/engine/internal/relocate"

// Compaction (maintain.go) defragments the arena. Objects are on Go's heap instead, and package relocate defragments
// them.

// relocatable is an Object whose allocations can be moved.
type relocatable interface {
	// Relocate returns the object, or an equal object that takes its place. Relocate also writes to the parts that the
	// object shares with its clones, so no other goroutine may read a clone.
	Relocate(p *relocate.Pass) Object
}

const (
	// relocatedBytesMax is the size of the largest object that is relocated. An object is relocated in one step, which
	// takes about a millisecond at this size.
	relocatedBytesMax = 8 << 20
	// unusedEntryCost is the budget for visiting an entry of the side table that has no relocatable object.
	unusedEntryCost = 32
)

// Relocate continues a pass over the objects at a position, which is 0 at first. It visits objects of about budget
// bytes, and returns the next position and the remaining budget. The pass has visited all objects if budget remains.
// The logical state does not change, but Records and Objects from earlier calls become invalid.
//
// REQUIRES: no savepoint exists, and no Space that shares objects with s has a snapshot.
func (s *Space) Relocate(p *relocate.Pass, at, budget int) (next, left int) {
	// A dead record may have the same object as a live record, which must remain the only reference to that object.
	for ; s.limbo.n > 0 && budget > 0; budget -= sideOverhead {
		h, _ := s.limbo.pop()
		s.free(h)
	}
	s.settle()
	for ; at < len(s.sides.entries) && budget > 0; at++ {
		budget -= unusedEntryCost
		x := s.sides.entries[at]
		if x == nil || x.bytes > relocatedBytesMax {
			continue
		}
		if obj, ok := x.obj.(relocatable); ok {
			x.obj = obj.Relocate(p)
			budget -= sideOverhead + x.bytes
		}
		// s.dirty refers to a dirty entry, and an entry with its own sideBytes refers to itself.
		if !x.dirty && x.sideBytes == &noSideBytes {
			s.sides.entries[at] = relocate.Pointer(p, x)
		}
	}
	return at, budget
}
