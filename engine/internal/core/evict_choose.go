package core

import (
	"github.com/laurocaetano/foxtail/engine/internal/eviction"
	"github.com/laurocaetano/foxtail/engine/internal/feature"
	"github.com/laurocaetano/foxtail/engine/internal/keyuse"
)

// Evict adds the operations for one step of eviction to b, and returns their number. bytes is the memory use above the
// limit. It may be 0 or negative, because writes that wait for memory also cause eviction. oneOf is the number of keys
// that are sampled for each evicted key. A step frees only part of a large excess, so call Evict again after b has
// been applied.
func (e *Engine) Evict(b *BatchWriter, p Eviction, bytes, oneOf int, nowMs int64) (ops int) {
	ev := &e.eviction
	used := e.memory.used()
	limit := e.memory.ownLimit
	if bytes = max(bytes, ev.demands.Excess(used, limit.Bytes, nowMs)); bytes <= 0 || !e.CanEvict(p) {
		return 0
	}
	step := eviction.Step{Policy: p, Keys: ev, Excess: bytes, Total: ev.data.memoryUsed(), OneOf: oneOf, Use: ev.use,
		Tick: keyuse.Tick(nowMs), Rand: ev.reads.rand(), Indexes: ev.data.indexes.bytes(), Used: used}
	if ev.entry.level >= feature.ExpiryOnEncounter {
		step.ExpiredMs = ev.entry.clockMs
	}
	if used <= limit.Ceiling() { // Above the ceiling, the bound on memory matters more than a postponed write.
		step.Needed = &ev.demands
	}
	since := ev.entry.applied
	// Most keys of the last step changed before they could be evicted. Skip the check for changes, or writers could
	// outrun eviction (V3).
	if ev.chooser.MostStayed() && ev.entry.level >= feature.EvictChangedKeys {
		since = evictAny
		if p.Volatile {
			since = evictExpiring
		}
	}
	for victims := ev.chooser.Choose(step); len(victims) > 0; ops++ {
		db := victims[0].DB
		n := eviction.CountInFirstDB(victims)
		b.begin(opEvict)
		b.uint(since)
		b.uint(uint64(db))
		b.uint(uint64(n))
		for _, v := range victims[:n] {
			b.bytes(ev.data.dbs[db].space.At(v.Ref).Key())
		}
		victims = victims[n:]
	}
	return ops
}
