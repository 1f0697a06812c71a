package eviction

import (
	"hash/crc32"
	"slices"
)

// Demand is the room that a postponed write waits for. It lasts until the write is tried again, so that other writes
// cannot use up the room in the meantime.
//
// A write whose process has died is never tried again, so a demand can also lapse. A lapsed demand causes no eviction,
// but still protects its keys. A live process then sees that eviction has stalled, and renews the demand.
type Demand struct {
	Origin, Session uint64 // the process and the connection that have sent the write
	Limit           int    // the memory limit by which the write was judged
	UsedMax         int    // the accounted memory at which the write fits with a margin
	RetryAt         int    // the accounted memory at which the process tries the write again
	SinceMs         int64
	Fingerprint     uint32   // the result of FingerprintOf for the write
	Hashes          []uint32 // of the keys that the write uses, which are not evicted

	wasMet    bool  // this node has seen enough room for the write at some time
	metMs     int64 // the time at which this node first saw enough room for the write, or 0
	hasLapsed bool
	isQueued  bool // the write waits behind the current operation, so the write is not abandoned
}

// WaitsMax is the total weight of waits at which a write is refused. It decides results of log entries.
const WaitsMax = 128

// Weight returns how much the wait for d counts toward WaitsMax, given that its write is postponed again until memory
// falls to retryAt. used is the present memory use. A write gets eight waits that achieve nothing. A wait counts much
// less if other writes took the room after it had been made, or if the write has advanced to a step that needs more
// room. Such a wait must still count, because other clients could take the room every time.
func (d Demand) Weight(used, retryAt int) uint64 {
	if d.wasMet && used > d.RetryAt || retryAt < d.UsedMax {
		return 1
	}
	return WaitsMax / 8
}

// FingerprintOf returns a hash of an encoded operation, by which a retry of the operation is recognized. Only the
// length and the start of a large operation count, because a false match merely delays a write.
func FingerprintOf(operation []byte) uint32 {
	return crc32.ChecksumIEEE(operation[:min(len(operation), 4<<10)]) + uint32(len(operation))
}

const (
	// demandsMax and demandMs bound the demands of processes that have died. A live process renews a demand that was
	// dropped, by trying its write again.
	demandsMax = 64
	demandMs   = 30_000
	// unclaimedMs is how long the leader keeps memory free for a postponed write after there is enough for a retry.
	unclaimedMs = 3_000
)

// Demands has the open demands, the oldest first. Every node keeps them, because any node may become the leader, and
// because the nodes retry their writes in this order.
type Demands struct {
	list   []Demand
	hashes map[uint32]bool // of all demands; nil until a step asks
}

// Add opens a demand.
func (ds *Demands) Add(d Demand) {
	ds.expire(d.SinceMs)
	if len(ds.list) < demandsMax {
		ds.list, ds.hashes = append(ds.list, d), nil
	}
}

// End closes and returns the demand of a connection, or returns the zero value. Writes are retried one at a time, the
// oldest first, so the later demands could not have claimed their room yet, and End renews them.
func (ds *Demands) End(origin, session uint64, nowMs int64) (ended Demand) {
	isBehind := false
	for i := range ds.list {
		d := &ds.list[i]
		if d.isQueued = isBehind; d.isQueued {
			d.SinceMs = nowMs
			d.metMs = 0
			d.hasLapsed = false
		}
		if d.Origin == origin && d.Session == session {
			isBehind, ended = true, *d
		}
	}
	ds.remove(func(d Demand) bool { return d.Origin == origin && d.Session == session })
	return ended
}

// Ran notes that an encoded operation has run without being postponed, and stops eviction for identical postponed
// writes. Their client has probably retried on another connection, and the memory must not be freed twice.
func (ds *Demands) Ran(operation []byte) {
	if len(ds.list) == 0 {
		return
	}
	fingerprint := FingerprintOf(operation)
	for i := range ds.list {
		if d := &ds.list[i]; d.Fingerprint == fingerprint && !d.isQueued {
			d.hasLapsed = true
		}
	}
}

func (ds *Demands) expire(nowMs int64) {
	ds.remove(func(d Demand) bool { return max(nowMs-d.SinceMs, d.SinceMs-nowMs) > demandMs })
}

func (ds *Demands) remove(matches func(Demand) bool) {
	if rest := slices.DeleteFunc(ds.list, matches); len(rest) < len(ds.list) {
		ds.list, ds.hashes = rest, nil
	}
}

// observe notes which demands are met at the given memory use, and lets unclaimed demands lapse.
func (ds *Demands) observe(used int, nowMs int64) {
	ds.expire(nowMs)
	for i := range ds.list {
		d := &ds.list[i]
		if d.metMs == 0 && used <= d.RetryAt {
			d.metMs, d.wasMet = nowMs, true
		}
		d.hasLapsed = d.hasLapsed || d.metMs != 0 && nowMs-d.metMs > unclaimedMs
	}
}

// Excess returns the bytes that must be freed for the largest demand. Demands are not added up, because the writes run
// one after the other, and a later write may displace the result of an earlier one.
func (ds *Demands) Excess(used, limit int, nowMs int64) (bytes int) {
	ds.observe(used, nowMs)
	for i := range ds.list {
		if d := &ds.list[i]; d.Limit == limit && !d.hasLapsed {
			bytes = max(bytes, used-d.UsedMax)
		}
	}
	return bytes
}

// Ahead returns the number of writes that other processes retry before it is the turn of the process origin. Without
// turns, the leader's clients would take all the room, because the leader is the first to see that there is room.
func (ds *Demands) Ahead(origin uint64, used int, nowMs int64) (writes int) {
	ds.observe(used, nowMs)
	for i := range ds.list {
		if ds.list[i].Origin == origin {
			return writes
		}
		if !ds.list[i].hasLapsed {
			writes++
		}
	}
	return 0
}

// next returns only the demand whose write is retried next. It returns nil if that demand is the only one, or has
// its room at the given memory use. ds may be nil.
func (ds *Demands) next(used int) *Demands {
	if ds == nil || len(ds.list) < 2 {
		return nil
	}
	i := slices.IndexFunc(ds.list, func(d Demand) bool { return !d.hasLapsed })
	if i < 0 || used <= ds.list[i].RetryAt {
		return nil
	}
	return &Demands{list: ds.list[i : i+1]}
}

// uses reports whether a postponed write uses a key with this hash. ds may be nil.
func (ds *Demands) uses(hash uint32) bool {
	if ds == nil || len(ds.list) == 0 {
		return false
	}
	if ds.hashes == nil {
		ds.hashes = map[uint32]bool{}
		for _, d := range ds.list {
			for _, h := range d.Hashes {
				ds.hashes[h] = true
			}
		}
	}
	return ds.hashes[hash]
}
