// Package keyuse records when keys were last used, and how often, for the LRU and LFU eviction policies. Each node has
// its own record, which is no part of the replicated state.
package keyuse

import "math"

// Table knows the use of keys by their hashes. Keys may share a place.
type Table struct {
	logFactor  uint64 // the larger, the slower counts grow
	decayTicks uint64 // the time that takes one from a count; 0: counts never fall

	bits   int      // of a hash, for its place
	ticks  []uint32 // of the last use
	counts []uint8  // logarithmic, as in Redis
	news   []uint32 // hashes of the keys used here that the other nodes do not know of
	state  uint64   // of the random numbers
}

const (
	bitsMin    = 12
	bitsMax    = 26
	newsMax    = 1 << 17
	countFirst = 5 // of a new key
	tickMs     = 100
)

// Tick converts unix milliseconds to the time of a Table.
func Tick(unixMs int64) uint32 { return uint32(unixMs / tickMs) }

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

// place returns where a key is kept. The order is that of hashes, as in a database.
func (u *Table) place(hash uint32) uint32 { return hash >> (32 - u.bits) }

// Note records the use of a key; here says that the other nodes do not see this use. REQUIRES: MakeRoom was called.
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
	u.state = u.state*6364136223846793005 + 1442695040888963407
	above := uint64(max(int(u.counts[at])-countFirst, 0))
	if u.counts[at] < 255 && (u.state>>33)%(above*u.logFactor+1) == 0 {
		u.counts[at]++
	}
}

// Of returns the count of a key at tick, and the tick of its last use, which is 0 if no use is known.
func (u *Table) Of(hash, tick uint32) (count uint8, used uint32) {
	if u.bits == 0 {
		return countFirst, 0
	}
	at := u.place(hash)
	return u.decayed(at, tick), u.ticks[at]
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

// TakeNews returns the hashes of the keys that were used only here since the last call.
func (u *Table) TakeNews() (hashes []uint32) {
	hashes, u.news = u.news, nil
	return hashes
}

// MakeRoom keeps two to four times as many places as there are keys: where two keys share a place, the colder key
// stays as well. The table is not accounted for, so it takes at most 24 MB and a tenth of memoryLimit, if that is set.
func (u *Table) MakeRoom(keys, memoryLimit int) {
	const placeBytes = 5
	if u.bits == 0 || keys>>(u.bits-1) > 0 && u.bits < bitsMax &&
		(memoryLimit == 0 || placeBytes<<(u.bits+1) <= memoryLimit/10+24<<20) {
		u.grow(max(u.bits+1, bitsMin))
	}
}

// grow spreads the records over more places.
func (u *Table) grow(to int) {
	ticks, counts := make([]uint32, 1<<to), make([]uint8, 1<<to)
	for at := range ticks {
		if u.bits > 0 {
			ticks[at], counts[at] = u.ticks[at>>(to-u.bits)], u.counts[at>>(to-u.bits)]
		}
	}
	u.bits, u.ticks, u.counts = to, ticks, counts
}
