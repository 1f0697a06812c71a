// Package keyuse records when keys were last used, and how often, for the LRU and LFU eviction policies. Each node has
// its own record, which is no part of the replicated state.
package keyuse

import "math"

// Table records the last access time and the access frequency of keys, in buckets indexed by key hash. Keys whose
// hashes collide share a bucket.
type Table struct {
	logFactor  uint64 // logFactor is lfu-log-factor. A larger value makes counters grow more slowly.
	decayTicks uint64 // decayTicks is the idle time after which a counter drops by one. Zero disables decay.

	bits   int      // bits is the number of leading hash bits that select a bucket.
	ticks  []uint32 // ticks holds each bucket's last access time.
	counts []uint8  // counts holds each bucket's logarithmic LFU counter, as in Redis.
	news   []uint32 // news holds the hashes of locally accessed keys that the other nodes have not been told about.
	state  uint64   // state is the state of the random generator for counter increments.

	// While the table shrinks, larger is the former table, whose buckets from merged on are not in this table yet.
	larger *Table
	merged uint32
}

const (
	bitsMin    = 12
	bitsMax    = 26
	newsMax    = 1 << 17
	countFirst = 5 // countFirst is the LFU counter of a new key.
	tickMs     = 100
)

// Tick converts Unix milliseconds to the 100 ms ticks in which a Table measures time. Ticks wrap around every 13.6
// years, next in January 2038, so only their differences may be compared.
func Tick(unixMs int64) uint32 { return uint32(unixMs / tickMs) }

// Recency converts the tick of an access, as Table.Of returns it, to a number that is higher for a later access. An
// unknown access gets the lowest number. The present gets the middle number, because the clock that has recorded an
// access may be ahead.
func Recency(used, now uint32) uint32 {
	if used == 0 {
		return 0
	}
	return used - now + 1<<31
}

// New returns an empty table with the defaults of Redis.
func New() *Table {
	u := &Table{}
	u.Tune(10, 1)
	return u
}

// Tune sets lfu-log-factor and lfu-decay-time. REQUIRES: neither is negative.
func (u *Table) Tune(logFactor, decayMinutes int64) {
	u.logFactor = uint64(min(logFactor, math.MaxInt32))
	u.decayTicks = uint64(min(decayMinutes, math.MaxInt32)) * (60_000 / tickMs)
}

// place returns the bucket of a key's hash. Buckets are ordered by hash, like the keys in a database.
func (u *Table) place(hash uint32) uint32 { return hash >> (32 - u.bits) }

// Note records an access, at the time tick, to the key with the given hash. The parameter here is true if only this
// node sees the access, which is then queued for TakeNews. REQUIRES: MakeRoom was called.
func (u *Table) Note(hash, tick uint32, here bool) {
	at := u.place(hash)
	old := u.ticks[at]
	if old != tick {
		u.counts[at] = u.decayed(at, tick)
		if here && len(u.news) < newsMax {
			u.news = append(u.news, hash)
		}
	}
	u.ticks[at] = tick
	if old == 0 { // a new key
		return
	}

	// As in Redis's LFU, the counter is logarithmic: it grows with the probability 1/(above*logFactor+1). The random
	// number is the high bits of a linear congruential generator.
	u.state = u.state*6364136223846793005 + 1442695040888963407
	above := uint64(max(int(u.counts[at])-countFirst, 0))
	if u.counts[at] < 255 && (u.state>>33)%(above*u.logFactor+1) == 0 {
		u.counts[at]++
	}
}

// Of returns the LFU counter of the key with the given hash, decayed to the time tick, and the tick of the key's last
// access, which is 0 if unknown.
func (u *Table) Of(hash, tick uint32) (count uint8, used uint32) {
	if u.bits == 0 {
		return countFirst, 0
	}
	if u.larger != nil {
		u.merge(u.larger.place(hash))
	}
	at := u.place(hash)
	return u.decayed(at, tick), u.ticks[at]
}

// UsedAtMs returns the Unix time in milliseconds of the last access to the key with the given hash, or 0 if the access
// is unknown. nowMs is the present, which tells how often the ticks have wrapped around.
func (u *Table) UsedAtMs(hash uint32, nowMs int64) int64 {
	now := Tick(nowMs)
	_, used := u.Of(hash, now)
	if used == 0 {
		return 0
	}
	return nowMs - int64(int32(now-used))*tickMs
}

// Excerpt returns a small, independent table whose method Of gives every hash the present values of the given hash.
func (u *Table) Excerpt(hash uint32) *Table {
	excerpt := &Table{decayTicks: u.decayTicks}
	if u.bits == 0 {
		return excerpt
	}
	_, used := u.Of(hash, 0) // Of also brings the bucket up to date while the table shrinks.
	count := u.counts[u.place(hash)]
	excerpt.bits = 1
	excerpt.ticks = []uint32{used, used}
	excerpt.counts = []uint8{count, count}
	return excerpt
}

func (u *Table) decayed(at, tick uint32) uint8 {
	idle := int32(tick - u.ticks[at]) // negative if the clock of the log is behind the clock of this node
	switch {
	case u.ticks[at] == 0:
		return countFirst
	case u.decayTicks == 0 || idle < 0:
		return u.counts[at]
	}
	return u.counts[at] - uint8(min(uint64(idle)/u.decayTicks, uint64(u.counts[at])))
}

// TakeNews returns and clears the hashes of the keys whose accesses only this node has seen.
func (u *Table) TakeNews() (hashes []uint32) {
	hashes, u.news = u.news, nil
	return hashes
}

// MakeRoom grows the table toward two to four buckets per key. Collisions should be rare, because a cold key that
// shares a bucket with a hot key escapes eviction. The table does not count as used memory, so if memoryLimit is set,
// its size is capped at 24 MiB plus a tenth of that limit.
func (u *Table) MakeRoom(keys, memoryLimit int) {
	if u.bits == 0 || keys>>(u.bits-1) > 0 && u.larger == nil && isAllowed(u.bits+1, memoryLimit) {
		u.grow(max(u.bits+1, bitsMin))
	}
}

// isAllowed reports whether a table may have 1<<bits buckets.
func isAllowed(bits, memoryLimit int) bool {
	const placeBytes = 5
	return bits <= bitsMax && (memoryLimit == 0 || placeBytes<<bits <= memoryLimit/10+24<<20)
}

// grow resizes the table to 1<<to buckets. Each new bucket inherits the values of the old bucket that covered its
// hashes.
func (u *Table) grow(to int) {
	ticks, counts := make([]uint32, 1<<to), make([]uint8, 1<<to)
	for at := range ticks {
		if u.bits > 0 {
			ticks[at], counts[at] = u.ticks[at>>(to-u.bits)], u.counts[at>>(to-u.bits)]
		}
	}
	u.bits, u.ticks, u.counts = to, ticks, counts
}
