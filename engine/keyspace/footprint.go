package keyspace

// A footprint is an estimate of the heap that keys take. From feature level 6 on, maxmemory is compared with this
// estimate. A footprint is computed from lengths and counts alone, so it is the same on every node and after a snapshot
// is restored. Footprints decide which writes are refused, so a changed formula needs a new feature level.
//
// This file has the formulas for keys. Each type of package value states the footprint of its objects in a method
// Footprint. The constants were fitted to the live heap: see TestAccountedMemoryApproximatesLiveHeap in package core.

const (
	// keyFootprint is the header of a record, and the key's share of the hash index and of the ordered tree.
	keyFootprint = 38
	// deadlineFootprint is the deadline in a record, and its entry in the tree of deadlines.
	deadlineFootprint = 32
	// objectFootprint is the entry of the side table, by which a record refers to an object.
	objectFootprint = 76
)

// footprintOfBytes returns the footprint of a key without a deadline, whose name and value have n bytes together.
// The size classes of the arena and of Go's allocator add 3 % on average, and half a page to a large value.
func footprintOfBytes(n int) int { return keyFootprint + n + min(n>>5, 4<<10) }

// evictionClass has the properties of a key that decide whether a policy may evict the key.
type evictionClass uint8

const (
	classExpires evictionClass = 1 << iota // The key has a deadline.
	classBlessed                           // No policy evicts the key.
)

// footprintSums has the footprints of the keys of a database, by evictionClass.
type footprintSums [4]int

// total returns the footprint of all keys.
func (s *footprintSums) total() int {
	return s[0] + s[classExpires] + s[classBlessed] + s[classExpires|classBlessed]
}

// unblessed returns the footprint of the keys that are not blessed, or only of those with a deadline among them.
func (s *footprintSums) unblessed(onlyExpiring bool) int {
	if onlyExpiring {
		return s[classExpires]
	}
	return s[0] + s[classExpires]
}
