package scoreindex

import "runtime"

// Probe is a lookup that is about to happen. It is valid until the index changes.
type Probe struct {
	bucket *bucket
	hash   uint32
	depth  uint8
}

// Probe returns the lookup of a hash, for Prefetch.
func (x *Index) Probe(hash uint32) Probe {
	place, depth := x.place(hash)
	return Probe{x.buckets[place], hash, uint8(depth)}
}

// Prefetch loads the buckets, entries and members of the lookups into the CPU cache. It takes each step for all
// lookups before the next step, so that the cache misses overlap.
func Prefetch(probes []Probe) {
	// The sum only keeps the compiler from removing the loads.
	sum := 0
	for _, p := range probes {
		sum += len(p.bucket.entries)
	}
	for _, p := range probes {
		if entries := p.bucket.entries; len(entries) > 0 {
			i, last := expected(len(entries), p.hash, int(p.depth)), len(entries)-1
			sum += int(entries[max(i-2, 0)].hash + entries[i].hash + entries[min(i+2, last)].hash)
		}
	}
	for _, p := range probes {
		entries := p.bucket.entries
		if i := lower(entries, p.hash, int(p.depth)); i < len(entries) && entries[i].size > 0 {
			sum += int(*entries[i].text)
		}
	}
	runtime.KeepAlive(sum)
}

// prefetchMembers reads the first byte of each member. The members of a bucket are scattered over the heap, and only in
// so short a loop do their cache misses overlap.
func prefetchMembers(entries []Entry) {
	sum := byte(0)
	for i := range entries {
		if entries[i].size > 0 {
			sum += *entries[i].text
		}
	}
	runtime.KeepAlive(sum)
}
