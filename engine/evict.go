package engine

import (
	"math/rand/v2"
	"slices"

	"github.com/laurocaetano/foxtail/engine/keyspace"
)

// Eviction makes room when the keys take more than maxmemory. The leader chooses keys by what it knows of
// their use, which is not part of the state, and an entry of the log removes them on all nodes.

// evictor chooses keys for eviction, and removes those that an entry names.
type evictor struct {
	use *keyUse // nil: no policy asks for it

	entry   *currentEntry
	data    *dataset
	blocked *blockedCalls
	source  *source
	locks   *locks
	changes *changeStreams
	events  *events
	stats   *counters
	pauses  *pauses
	reads   *reads
}

// opEvict removes keys, from level 2 on: index db n key{n}. A key that has changed since that entry stays.
const opEvict = 12

// Eviction is a maxmemory-policy.
type Eviction struct {
	Volatile bool // only keys with a deadline
	By       EvictionOrder
}

// EvictionOrder says which keys go first.
type EvictionOrder int

const (
	EvictNone   EvictionOrder = iota
	EvictLRU                  // the least recently used
	EvictLFU                  // the least frequently used
	EvictLRM                  // the least recently modified
	EvictTTL                  // the next to expire
	EvictRandom               //
)

// TrackUse makes the engine note when keys are used; on is false where no policy asks for it.
func (e *Engine) TrackUse(on bool) {
	switch {
	case !on:
		e.eviction.use = nil
	case e.eviction.use == nil:
		e.eviction.use = &keyUse{}
	}
}

// keyUse knows when keys were last used, and how often, by their hashes. Keys may share a place.
type keyUse struct {
	bits   int      // of a hash, for its place
	ticks  []uint32 // of useTickMs
	counts []uint8  // logarithmic, as in Redis
	news   []uint32 // hashes of the keys used here that the other nodes do not know of
	state  uint64   // of the random numbers
}

const (
	useBitsMin  = 12
	useBitsMax  = 26
	useNewsMax  = 1 << 17
	countFirst  = 5   // of a new key
	countFactor = 10  // the larger, the slower counts grow (lfu-log-factor)
	countDecay  = 600 // ticks that take one from a count (lfu-decay-time is a minute)
	useTickMs   = 100
)

// place returns where a key is kept. The order is that of hashes, as in a database.
func (u *keyUse) place(hash uint32) uint32 { return hash >> (32 - u.bits) }

// note notes the use of a key.
func (u *keyUse) note(hash uint32, tick uint32, here bool) {
	at := u.place(hash)
	old := u.ticks[at]
	if old != tick {
		u.counts[at] = u.decayed(at, tick)
		if here && len(u.news) < useNewsMax {
			u.news = append(u.news, hash)
		}
	}
	u.ticks[at] = tick
	if old == 0 { // a new key
		return
	}
	u.state = u.state*6364136223846793005 + 1442695040888963407
	if above := max(int(u.counts[at])-countFirst, 0); u.counts[at] < 255 && int(u.state>>33)%(above*countFactor+1) == 0 {
		u.counts[at]++
	}
}

func (u *keyUse) decayed(at uint32, tick uint32) uint8 {
	if u.ticks[at] == 0 {
		return countFirst
	}
	return uint8(max(int(u.counts[at])-int(tick-u.ticks[at])/countDecay, 0))
}

// makeRoom has two to four times as many places as there are keys: where two share one, the colder one stays
// as well.
func (u *keyUse) makeRoom(keys int) {
	if u.bits == 0 || keys>>(u.bits-1) > 0 && u.bits < useBitsMax {
		u.grow(max(u.bits+1, useBitsMin))
	}
}

// grow spreads what is known over more places.
func (u *keyUse) grow(to int) {
	ticks, counts := make([]uint32, 1<<to), make([]uint8, 1<<to)
	for at := range ticks {
		if u.bits > 0 {
			ticks[at], counts[at] = u.ticks[at>>(to-u.bits)], u.counts[at>>(to-u.bits)]
		}
	}
	u.bits, u.ticks, u.counts = to, ticks, counts
}

// used notes that a call looks a key up or changes it.
func (c *Call) used(key []byte) {
	if u := c.e.eviction.use; u != nil {
		u.makeRoom(c.space().Len())
		u.note(c.space().Hash(key), uint32(max(c.nowMs, c.shownMs)/useTickMs), !c.applying)
	}
}

// TakeUsed returns the hashes of the keys that were read here since the last call.
func (e *Engine) TakeUsed() (hashes []uint32) {
	if e.eviction.use != nil {
		hashes, e.eviction.use.news = e.eviction.use.news, nil
	}
	return hashes
}

// Used notes that another node has read keys.
func (e *Engine) Used(hashes []uint32, nowMs int64) {
	if e.eviction.use != nil {
		e.eviction.use.makeRoom(0)
		for _, h := range hashes {
			e.eviction.use.note(h, uint32(nowMs/useTickMs), false)
		}
	}
}

// CanEvict reports whether there is a key that the policy permits to remove.
func (e *Engine) CanEvict(p Eviction) bool { return e.eviction.canEvict(p) }

func (ev *evictor) canEvict(p Eviction) bool {
	if p.By == EvictNone || ev.source.protected {
		return false
	}
	keys := -ev.locks.len()
	for db := range ev.data.dbs {
		switch space := ev.data.dbs[db].space; {
		case space == nil || !ev.data.isHere(db):
		case p.Volatile:
			keys += space.Expires()
		default:
			keys += space.Len() - len(ev.data.dbs[db].changeStreams)
		}
	}
	return keys > 0
}

// evictionsMax is how many keys one entry removes from a database. It is more than what the clients of a
// few nodes can add in the meantime.
const evictionsMax = 1 << 16

// Evict adds operations to b that free about so many bytes, and returns how many. Of so many keys, it
// removes one.
func (e *Engine) Evict(b *BatchWriter, p Eviction, bytes, oneOf int, nowMs int64) (ops int) {
	return e.eviction.choose(b, p, bytes, oneOf, nowMs)
}

func (ev *evictor) choose(b *BatchWriter, p Eviction, bytes, oneOf int, nowMs int64) (ops int) {
	all := ev.blocked.bytes + ev.data.memoryUsed()
	for db := range ev.data.dbs {
		space := ev.data.dbs[db].space
		if space == nil || space.Len() == 0 || !ev.data.isHere(db) {
			continue
		}
		n := int(float64(space.Len())*float64(bytes)/float64(all)) + 1
		victims := ev.victims(space, p, min(n, evictionsMax), oneOf, uint32(nowMs/useTickMs))
		if len(victims) == 0 {
			continue
		}
		b.begin(opEvict)
		b.uint(ev.entry.applied)
		b.uint(uint64(db))
		b.uint(uint64(len(victims)))
		for _, v := range victims {
			b.bytes(space.At(v).Key())
		}
		ops++
	}
	return ops
}

// rankSamples is from how many keys the limit is taken up to which ranks are low.
const rankSamples = 1000

// victims chooses up to n keys, out of oneOf times as many, that have a low rank: they have been idle for
// longest, or are used least.
func (ev *evictor) victims(space *keyspace.Space, p Eviction, n, oneOf int, tick uint32) (victims []keyspace.Ref) {
	add := func(r keyspace.Ref) bool {
		if !ev.locks.has(space.At(r)) {
			victims = append(victims, r)
		}
		return len(victims) < n
	}
	seed := ev.reads.rand().Uint64()
	switch p.By {
	case EvictTTL:
		space.EachExpiring(add)
		return victims
	case EvictRandom:
		eachCandidate(space, p, seed, n, add)
		return victims
	}
	ranks := make([]uint64, 0, rankSamples)
	eachCandidate(space, p, seed, min(n*oneOf, rankSamples), func(r keyspace.Ref) bool {
		ranks = append(ranks, ev.rank(space, r, p.By, tick))
		return true
	})
	if len(ranks) == 0 {
		return nil
	}
	slices.Sort(ranks)
	low := ranks[len(ranks)/oneOf]
	eachCandidate(space, p, seed, 2*n*oneOf, func(r keyspace.Ref) bool {
		return ev.rank(space, r, p.By, tick) > low || add(r)
	})
	return victims
}

// eachCandidate calls f for up to n keys that the policy permits to remove, until it returns false. A seed
// gives the same keys again.
func eachCandidate(space *keyspace.Space, p Eviction, seed uint64, n int, f func(keyspace.Ref) bool) {
	if p.Volatile {
		r := rand.NewPCG(seed, 0)
		for range n {
			if ref, ok := space.RandomExpiring(r.Uint64()); !ok || !f(ref) {
				return
			}
		}
		return
	}
	// Hashes are random, and their order is that of memory.
	cursor, more := seed>>32, true
	for left := min(n, space.Len()); more && left > 0; {
		cursor = space.ScanRefs(cursor, min(left, rankSamples), func(r keyspace.Ref) {
			if more = more && left > 0 && f(r); more {
				left--
			}
		})
	}
}

// rank is low for keys that are to go first.
func (ev *evictor) rank(space *keyspace.Space, r keyspace.Ref, by EvictionOrder, tick uint32) uint64 {
	u := ev.use
	switch {
	case by == EvictLRM:
		return space.At(r).Version()
	case u == nil || u.bits == 0:
		return 0
	}
	at := u.place(r.Hash())
	used := uint64(u.ticks[at])
	if by == EvictLFU { // of many keys with the same count, those go first that were used longest ago
		return uint64(u.decayed(at, tick))<<32 | used
	}
	return used
}

func (ev *evictor) apply(r *batchReader, sink Sink, op int) {
	since, db := r.uint(), r.db()
	if db >= len(ev.data.dbs) {
		r.fail("eviction from a database that does not exist")
		return
	}
	reply := sink.Reply(op)
	for n := r.count(); n > 0 && r.err == nil; n-- {
		key, space := r.bytes(), ev.data.dbs[db].space
		ev.pauses.work++
		ev.pauses.ifDue(false)
		if space == nil || ev.source.protected || !ev.data.isHere(db) {
			continue
		}
		if rec, found := space.Get(key); !found || rec.Version() > since || ev.data.dbs[db].changeStreamAt(key) >= 0 {
			continue
		}
		space.Delete(key, ev.entry.index)
		if ev.blocked.len() > 0 {
			ev.blocked.signal(db, key)
		}
		ev.stats.evicted++
		ev.events.notify(db, NotifyEvicted, "evicted", key)
	}
	ev.changes.addNoted()
	reply.OK()
}
