package gcpace

import "sync/atomic"

// A hole is a free slot in a span of Go's heap that is still in use. Holes stay resident, and serve only allocations of
// their own size, so the soft memory limit can do nothing about them.

const (
	holesRoomShare = 8  // holes may take 1/holesRoomShare of the room between the live heap and the limit,
	holesLiveShare = 32 // or 1/holesLiveShare of the live heap if that is more
)

var fragmented atomic.Uint64

// Fragmented returns the number of collections after which the heap had so many holes that the process might exceed
// its soft memory limit. That limit follows from maxmemory, from the container or from GOMEMLIMIT.
func Fragmented() uint64 { return fragmented.Load() }

// cycle describes the time between the last two collections.
type cycle struct {
	allocatedAtEnd uint64 // total bytes that the process had allocated at the last collection
	allocated      uint64 // bytes allocated between the two collections
	counted        bool   // Fragmented includes the last collection
}

// next notes a collection, at which the process had allocated the given total of bytes.
func (c *cycle) next(total uint64) {
	*c = cycle{allocatedAtEnd: total, allocated: total - c.allocatedAtEnd}
}

// judge counts the last collection if the holes endanger the soft memory limit. The garbage of each cycle leaves holes
// that the next cycle fills again, so only the holes beyond the bytes allocated in a cycle count. The runtime finds
// holes while it sweeps after a collection, so judge is called several times.
func (c *cycle) judge(limit, live, holes int64) {
	lasting := holes - int64(c.allocated)
	if !c.counted && lasting > max((limit-live)/holesRoomShare, live/holesLiveShare) {
		c.counted = true
		fragmented.Add(1)
	}
}
