// Package footprint estimates the heap that keys take. From feature level 6 on, maxmemory is compared with this
// estimate. A footprint is computed from lengths and counts alone, so it is the same on every node and after a snapshot
// is restored. Footprints decide which writes are refused, so a changed formula needs a new feature level.
//
// This package has the formulas for keys. Each type of package value states the footprint of its objects in a method
// Footprint. The constants were fitted to the live heap: see TestAccountedMemoryApproximatesLiveHeap in package core.
package footprint

const (
	// KeyOverhead is the header of a record, and the key's share of the hash index and of the ordered tree.
	KeyOverhead = 38
	// DeadlineOverhead is the deadline in a record, and its entry in the tree of deadlines.
	DeadlineOverhead = 32
	// ObjectOverhead is the entry of the side table, by which a record refers to an object.
	ObjectOverhead = 76
)

// OfBytes returns the footprint of a key without a deadline, whose name and value have n bytes together. The size
// classes of the arena and of Go's allocator add 3 % on average, and half a page to a large value.
func OfBytes(n int) int { return KeyOverhead + n + min(n>>5, 4<<10) }

// Class has the properties of a key that decide whether a policy may evict the key.
type Class uint8

const (
	Expires Class = 1 << iota // The key has a deadline.
	Blessed                   // No policy evicts the key.
)

// Sums has the footprints of the keys of a database, by Class.
type Sums [4]int

// Total returns the footprint of all keys.
func (s *Sums) Total() int { return s[0] + s[Expires] + s[Blessed] + s[Expires|Blessed] }

// Unblessed returns the footprint of the keys that are not blessed, or only of those with a deadline among them.
func (s *Sums) Unblessed(onlyExpiring bool) int {
	if onlyExpiring {
		return s[Expires]
	}
	return s[0] + s[Expires]
}
