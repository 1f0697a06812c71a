package search

import "runtime"

// prefetchMax is the most keys that Prefetch takes: about as many loads as a core can have in flight.
const prefetchMax = 16

// Prefetch warms the CPU cache with the data that Put and Remove will read for the given keys. It changes nothing. In
// a large index, one write incurs a dozen sequential cache misses. Prefetch takes each step for all keys together, so
// that their misses overlap.
func (x *Index) Prefetch(keys [][]byte) {
	t := &x.keys
	if t.buckets < 4*pageSize {
		return
	}

	var hashes, at [prefetchMax]uint32
	keys = keys[:min(len(keys), prefetchMax)]
	for i, key := range keys {
		hashes[i] = hashOf(key[:min(len(key), 256)]) // a longer key is not worth it
	}
	for i := range keys {
		at[i] = t.heads.get(t.bucket(hashes[i]))
	}

	// Follow all hash chains in lockstep. at[i] is a document number plus 1, or 0 once the search for key i has ended.
	docs := make([]uint32, 0, prefetchMax)
	for range 3 { // few chains are longer
		var links [prefetchMax]link
		for i := range keys {
			if at[i] != 0 {
				links[i] = t.links.get(at[i] - 1)
			}
		}

		for i := range keys {
			if at[i] != 0 && links[i].hash == hashes[i] {
				docs, at[i] = append(docs, at[i]-1), 0
			} else {
				at[i] = links[i].next
			}
		}
	}

	// The sum is kept alive so that the compiler does not remove the loads.
	sum := t.names.prefetch(docs)
	for i := range x.fields[:min(len(x.fields), prefetchMax)] { // more would push each other out of the cache
		sum += x.fields[i].prefetch(docs)
	}
	runtime.KeepAlive(sum)
}

// prefetch loads the field's values for docs into the CPU cache. The result only keeps the compiler from removing the
// loads.
func (fx *fieldIndex) prefetch(docs []uint32) (sum uint32) {
	if fx.tags != nil {
		for _, doc := range docs {
			sum += fx.tags.ofDoc.get(doc)
		}
	}
	for _, doc := range docs {
		if p := fx.numbers.pages.read(doc / pageSize); p != nil {
			sum += uint32(p.has[0]) + uint32(p.removals) + uint32(p.first[doc%pageSize])
		}
	}
	return sum
}

func (c *stringColumn) prefetch(docs []uint32) (sum uint32) {
	for _, doc := range docs {
		if p := c.pages.read(doc / pageSize); p != nil {
			sum += uint32(len(p.data)) + p.spans.get(doc)
		}
	}
	for _, doc := range docs {
		if s, _ := c.get(doc); len(s) > 0 {
			sum += uint32(s[0])
		}
	}
	return sum
}
