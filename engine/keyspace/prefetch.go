package keyspace

import "runtime"

// PrefetchMax is the maximum number of keys that Prefetcher.Load handles at once. It is about the number of memory
// loads that a core can have in flight.
const PrefetchMax = 16

const (
	prefetchKeyMax = 256 // longer keys are not prefetched
	cacheLine      = 64
	// recordLoadMax is the maximum number of bytes that are prefetched from one record. When a longer record is
	// copied, the processor's hardware prefetcher loads the rest.
	recordLoadMax = 6 * cacheLine
)

// Prefetcher loads the index slots and records of several keys into the CPU cache before Get, Set or Delete access
// them.
type Prefetcher struct {
	// In[i] is the Space that holds key i. If Several is false, In[0] applies to all keys.
	In      [PrefetchMax]*Space
	Several bool

	hashes  [PrefetchMax]uint32
	records [PrefetchMax][]byte
}

// space returns the space of key number i.
func (a *Prefetcher) space(i int) *Space {
	if !a.Several {
		i = 0
	}
	return a.In[i]
}

// Load prefetches the index slots and records of the keys, and caches their index positions. It changes no data. In a
// large space, each operation on a key has several consecutive cache misses. Here the loads for different keys are
// independent, so the misses overlap (group prefetching: Chen, Ailamaki, Gibbons, Mowry, "Improving Hash Join
// Performance through Prefetching", 2004). Keys beyond PrefetchMax are ignored, and passing arguments that are not
// keys is harmless.
//
// Load uses ordinary loads. Prefetch instructions need assembly, and are slower for a group of keys. Issued ahead of
// each key, they save only 26 ns in a model, a tenth of a GET.
func (a *Prefetcher) Load(keys [][]byte) {
	n := min(len(keys), PrefetchMax)
	keys = keys[:n]
	for i, key := range keys {
		a.hashes[i] = 0
		if len(key) <= prefetchKeyMax {
			a.hashes[i] = a.space(i).hashOf(key)
		}
	}

	// Each loop that waits for memory does little else: the processor looks only some hundred instructions ahead.
	hashes, records := a.hashes[:n], a.records[:n]
	var homes [PrefetchMax]*[cacheLine / 8]uint64 // a key is often some slots after its home
	for i, hash := range hashes {
		g := a.space(i).index.segment(hash)
		homes[i] = (*[cacheLine / 8]uint64)(g.slots[g.home(hash):])
	}
	sum := uint64(0)
	for _, slots := range homes[:n] {
		sum += slots[0] + slots[len(slots)-1]
	}

	var handles [PrefetchMax]handle
	hints := &a.In[0].hints
	hints.next, hints.n = 0, n
	for i, hash := range hashes {
		g := a.space(i).index.segment(hash)
		at := g.lower(hash)
		if e := g.slots[at]; e>>32 == uint64(hash) {
			handles[i] = handle(e)
		}
		hints.all[i] = hint{addressOf(keys[i]), hash, uint32(at)}
	}

	for i, h := range handles[:n] {
		records[i] = a.space(i).arena.at(h) // handle 0 has no bytes
	}

	if arena := &a.In[0].arena; arena.hasFreed && !a.Several {
		// Writes are moving or deleting records, so these keys will probably need the bookkeeping of their pages too.
		arena.hasFreed = false
		for _, h := range handles[:n] {
			m := &arena.meta[h>>8]
			sum += m.used[0] + uint64(m.at) // the first and the last cache line
		}
	}

	// flags tells whether any record has a side entry. sizes, the OR of the last offsets, bounds the longest record.
	flags, sizes := byte(0), 0
	for _, b := range records {
		if last := len(b) - 1; last > 0 { // a record of 66 bytes may be in three cache lines
			flags, sizes = flags|b[0], sizes|last
			sum += uint64(b[min(cacheLine, last)]) + uint64(b[last])
		}
	}
	for at := 2 * cacheLine; at < min(sizes, recordLoadMax); at += cacheLine {
		for _, b := range records {
			if len(b) > 0 {
				sum += uint64(b[min(at, len(b)-1)])
			}
		}
	}
	runtime.KeepAlive(sum)

	if flags&flagSide != 0 {
		a.loadObjects(records)
	}
}

// loadObjects loads the Objects that the records refer to into the CPU cache. Reaching the contents of an object takes
// four dependent memory loads. Each loop performs one of these loads for all records, so that the cache misses
// overlap.
func (a *Prefetcher) loadObjects(records [][]byte) {
	var sides [PrefetchMax]*side
	n := 0
	for i, b := range records {
		if len(b) > 0 && b[0]&flagSide != 0 {
			sides[n] = a.space(i).sides.entries[Record{b: b}.sideID()]
			n++
		}
	}

	var objects [PrefetchMax]Object
	for i, x := range sides[:n] {
		objects[i] = x.obj
	}

	var contents [PrefetchMax][]byte
	for i, obj := range objects[:n] {
		if small, ok := obj.(contiguous); ok {
			contents[i] = small.Contents()
		}
	}

	sum := byte(0)
	for _, b := range contents[:n] {
		if last := len(b) - 1; last >= 0 {
			sum += b[0] + b[min(cacheLine, last)] + b[min(2*cacheLine, last)] + b[min(3*cacheLine, last)] + b[last]
		}
	}
	runtime.KeepAlive(sum)
}

// contiguous is an Object that may keep all of its elements in one small buffer.
type contiguous interface {
	Contents() []byte // returns the buffer, which is empty if the object uses another representation
}

// Done clears the references to spaces and records, so that the Prefetcher does not keep the memory of a dropped space
// alive.
func (a *Prefetcher) Done() {
	a.In[0] = nil
	if a.Several {
		clear(a.In[:])
	}
	clear(a.records[:])
}

// Object returns the object that the last Load found for key i, or nil. Load compares only hashes, so the object may
// belong to another key. It must not be modified, and is valid until its space changes.
func (a *Prefetcher) Object(i int) Object {
	b := a.records[i]
	if len(b) == 0 || b[0]&flagSide == 0 {
		return nil
	}
	return a.space(i).sides.entries[Record{b: b}.sideID()].obj
}
