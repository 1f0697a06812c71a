package keyspace

import "runtime"

// PrefetchMax is the most keys that Prefetch takes: about as many loads as a core can have in flight.
const PrefetchMax = 16

const (
	prefetchKeyMax = 256 // longer keys are not prefetched
	cacheLine      = 64
)

// Prefetcher loads into the CPU cache what Get, Set and Delete will read.
type Prefetcher struct {
	// In has the space of each key; if Several is false, the first one has all.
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

// Load loads what is read for these keys. It changes nothing but hints. In a large space,
// each operation on a key has several cache misses, one after the other. Here the loads for different keys don't depend
// on each other, so that the misses overlap (group prefetching: Chen, Ailamaki, Gibbons, Mowry, "Improving Hash Join
// Performance through Prefetching", 2004). Keys beyond PrefetchMax are ignored, and arguments that are no keys do no
// harm.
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
	for _, b := range records {
		if last := len(b) - 1; last > 0 { // a record of 66 bytes may be in three cache lines
			sum += uint64(b[0]) + uint64(b[min(cacheLine, last)]) + uint64(b[last])
		}
	}
	runtime.KeepAlive(sum)
}

// Done forgets the spaces and their memory: they may be dropped before the next Load.
func (a *Prefetcher) Done() {
	if a.In[0] = nil; a.Several {
		clear(a.In[:])
	}
	clear(a.records[:])
}

// Object returns the object that key number i of the last Load probably has. It must not be changed, and is valid until
// the next change of its space.
func (a *Prefetcher) Object(i int) Object {
	b := a.records[i]
	if len(b) == 0 || b[0]&flagSide == 0 {
		return nil
	}
	return a.space(i).sides.entries[Record{b: b}.sideID()].obj
}
