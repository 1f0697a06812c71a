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
	// relocatedBytesMax is the size of the largest object that is relocated. An object is relocated in one step, so a
	// larger object would delay clients.
	relocatedBytesMax = 8 << 20
	// unusedEntryCost is charged to the budget for every entry of the side table, so that a long run of unused entries
	// cannot make one call slow.
	unusedEntryCost = 32
)

// Relocate continues a pass over the objects at a position, which is 0 at first. It visits objects of about budget
// bytes, and returns the next position and the remaining budget. The pass has visited all objects if budget remains.
// The logical state does not change, but Records and Objects from earlier calls become invalid.
//
// REQUIRES: no savepoint exists, and no Space that shares objects with s has a snapshot.
func (s *Space) Relocate(p *relocate.Pass, at, budget int) (next, left int) {
	// Free the dead records first. After a rename, a dead record and a live record can point to the same object.
	// Moving that object would leave the dead record with an outdated copy, which this pass would then walk.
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
		// Two kinds of entries must stay in place. The list s.dirty points to each dirty entry. An entry with a long
		// key or a large value shares one allocation with its sideBytes, so a copy would free nothing.
		if !x.dirty && x.sideBytes == &noSideBytes {
			s.sides.entries[at] = relocate.Pointer(p, x)
		}
	}
	return at, budget
}
