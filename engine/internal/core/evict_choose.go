package core

import (
	"slices"

	"github.com/laurocaetano/foxtail/engine/internal/keyuse"
	"github.com/laurocaetano/foxtail/engine/keyspace"
)

// choice is what the evictor remembers from one choice of keys to the next.
type choice struct {
	asked  int // bytes that were to be freed
	keys   int // that were chosen
	chosen int // their bytes
	stayed int // bytes of those that had changed, and stayed

	sample []candidate // used again
}

// candidate is a key that may go.
type candidate struct {
	rank uint64 // the lowest goes first
	ref  keyspace.Ref
	db   int
}

const (
	// evictionsMax is how many keys one entry removes, as long as that is more than clients add in the meantime.
	evictionsMax = 1 << 16

	sampleMin     = 256     // keys that are compared, however few are to go
	sampleKeptMax = 1 << 16 // candidates for which memory is kept
)

// Evict adds operations to b that free about so many bytes, and returns how many. Of so many keys, it
// removes one.
func (e *Engine) Evict(b *BatchWriter, p Eviction, bytes, oneOf int, nowMs int64) (ops int) {
	return e.eviction.choose(b, p, bytes, oneOf, nowMs)
}

func (ev *evictor) choose(b *BatchWriter, p Eviction, bytes, oneOf int, nowMs int64) (ops int) {
	if indexes := ev.data.indexes.bytes(); indexes > 0 { // a key takes its share of them along
		keys := ev.data.memoryUsed()
		bytes = int(float64(bytes)*float64(keys)/float64(keys+indexes)) + 1
	}
	last, since := ev.choice, ev.entry.applied
	if last.stayed > last.chosen/2 && ev.entry.level >= 4 { // V3
		if since = evictAny; p.Volatile {
			since = evictExpiring
		}
	}
	keysMax := max(2*last.keys, evictionsMax) // V3
	if last.chosen < last.asked && bytes < last.asked {
		keysMax = max(last.keys, evictionsMax) // as many as the last time are enough to catch up
	}
	victims, chosen := ev.victims(p, bytes, oneOf, keysMax, keyuse.Tick(nowMs))
	ev.choice = choice{asked: bytes, chosen: chosen, keys: len(victims), sample: ev.choice.sample}
	slices.SortFunc(victims, func(a, b candidate) int { return a.db - b.db })
	for ; len(victims) > 0; ops++ {
		db, n := victims[0].db, 1
		for n < len(victims) && victims[n].db == db {
			n++
		}
		b.begin(opEvict)
		b.uint(since)
		b.uint(uint64(db))
		b.uint(uint64(n))
		for _, v := range victims[:n] {
			b.bytes(ev.data.dbs[db].space.At(v.ref).Key())
		}
		victims = victims[n:]
	}
	if cap(ev.choice.sample) > sampleKeptMax {
		ev.choice.sample = nil
	}
	return ops
}

// victims chooses up to keysMax keys of all databases that have so many bytes together: those with the lowest ranks,
// in a sample of oneOf times as many. Sizes may differ widely, so the sample grows until that is enough.
func (ev *evictor) victims(p Eviction, bytes, oneOf, keysMax int, tick uint32) (victims []candidate, chosen int) {
	keys := 0
	for db := range ev.data.used {
		keys += ev.permitted(db, p)
	}
	if keys == 0 {
		return nil, 0
	}
	if p.By == EvictRandom {
		oneOf = 1
	}
	expected := int(float64(keys) * min(1.1*float64(bytes)/float64(ev.data.memoryUsed()), 1))
	for size := max(min(expected, keysMax)*oneOf, sampleMin); ; size *= 4 {
		sample := ev.sample(p, float64(size)/float64(keys), tick)
		n := min(len(sample), keysMax)
		if size < keys {
			n = min(len(sample)/oneOf, keysMax)
		}
		if victims, chosen = ev.lowest(sample, n, bytes); chosen >= bytes || n == keysMax || size >= keys {
			return victims, chosen
		}
	}
}

// sample returns a share of the keys that the policy permits to remove, without those that are spared (V1).
func (ev *evictor) sample(p Eviction, share float64, tick uint32) []candidate {
	sample, seed := ev.choice.sample[:0], ev.reads.rand().Uint64()
	for db := range ev.data.used {
		space, keys := ev.data.dbs[db].space, ev.permitted(db, p)
		maySpare := ev.locks.len() > 0 || ev.data.dbs[db].spared() > 0 // else the key need not be read
		eachCandidate(space, p, seed, min(int(share*float64(keys))+1, keys), func(r keyspace.Ref) bool {
			if !maySpare || !ev.spares(db, space.At(r)) {
				sample = append(sample, candidate{ev.rank(space, r, p.By, tick), r, db})
			}
			return true
		})
	}
	ev.choice.sample = sample
	return sample
}

// lowest returns the candidates with the lowest ranks that have so many bytes together, but at most n. It makes a heap
// of the sample, whose end they become.
func (ev *evictor) lowest(sample []candidate, n, bytes int) (victims []candidate, chosen int) {
	for i := len(sample)/2 - 1; i >= 0; i-- {
		siftDown(sample, i)
	}
	end := len(sample)
	for ; n > 0 && chosen < bytes; n-- {
		chosen += bytesOf(ev.data.dbs[sample[0].db].space.At(sample[0].ref))
		end--
		sample[0], sample[end] = sample[end], sample[0]
		siftDown(sample[:end], 0)
	}
	return sample[end:], chosen
}

func siftDown(heap []candidate, i int) {
	for child := 2*i + 1; child < len(heap); i, child = child, 2*child+1 {
		if child+1 < len(heap) && heap[child+1].rank < heap[child].rank {
			child++
		}
		if heap[i].rank <= heap[child].rank {
			return
		}
		heap[i], heap[child] = heap[child], heap[i]
	}
}

// eachCandidate calls f for n different keys that the policy permits to remove, until it returns false. REQUIRES:
// there are so many.
func eachCandidate(space *keyspace.Space, p Eviction, seed uint64, n int, f func(keyspace.Ref) bool) {
	if n == 0 {
		return
	}
	if p.Volatile {
		eachExpiringCandidate(space, p.By, seed, n, f)
		return
	}
	// Hashes are random, and their order is that of memory.
	for cursor, more := seed>>32, true; more && n > 0; {
		cursor = space.ScanRefs(cursor, min(n, sampleMin), func(r keyspace.Ref) {
			if more = more && n > 0 && f(r); more {
				n--
			}
		})
	}
}

func eachExpiringCandidate(space *keyspace.Space, by EvictionOrder, seed uint64, n int, f func(keyspace.Ref) bool) {
	if by == EvictTTL || n == space.Expires() {
		space.EachExpiring(func(r keyspace.Ref) bool {
			n--
			return f(r) && n > 0
		})
		return
	}
	for i := range uint64(n) { // at even distances in the order of deadlines
		if r, ok := space.RandomExpiring(seed>>1 + i*uint64(space.Expires())/uint64(n)); !ok || !f(r) {
			return
		}
	}
}

// rank is low for keys that are to go first.
func (ev *evictor) rank(space *keyspace.Space, r keyspace.Ref, by EvictionOrder, tick uint32) uint64 {
	u := ev.use
	switch {
	case by == EvictRandom:
		return ev.reads.rand().Uint64()
	case by == EvictTTL:
		return uint64(DeadlineOf(space.At(r)) - 1) // a key without one comes last
	case by == EvictLRM:
		return space.At(r).Version()
	case u == nil:
		return 0
	}
	count, used := u.Of(r.Hash(), tick)
	if by == EvictLFU { // of many keys with the same count, those go first that were used longest ago
		return uint64(count)<<32 | uint64(used)
	}
	return uint64(used)
}
