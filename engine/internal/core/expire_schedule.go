package core

import (
	"encoding/binary"

	"github.com/laurocaetano/foxtail/engine/internal/timers"
	"github.com/laurocaetano/foxtail/engine/keyspace"
)

// The methods in this file tell the node when deadlines need a log entry, and which reads must wait for one. Package
// timers has the rules.

// Timers returns the component that has the methods of this file.
func Timers(e *Engine) any { return &e.expiry }

// schedule caches the results of package timers between two entries. It is not replicated.
type schedule struct {
	firedMs int64  // the time of the last entry that has removed an expired key or timed out a call
	before  uint64 // the fields keys and entryMs are valid until the entry with this index is applied
	keys    timers.Keys
	entryMs int64
	named   [][]byte // a reusable buffer for the keys of a read
	walk    timers.Walk
}

// refresh makes the schedule valid for the current state.
func (x *expiry) refresh() {
	if x.before == x.entry.applied+1 {
		return
	}
	x.before, x.keys = x.entry.applied+1, timers.Keys{NextMs: timers.Never}
	for db := range x.data.used {
		if space := x.expiring(db); space != nil {
			x.keys.Add(space, x.entry.clockMs)
		}
	}
	x.entryMs = timers.EntryAt(x.keys, &x.blocked.calls, x.entry.clockMs, x.firedMs)
}

// expiring returns the keyspace of a database if this shard owns the database and anything in it expires, or else nil.
func (x *expiry) expiring(db int) *keyspace.Space {
	if space := x.data.dbs[db].space; space != nil && space.HasDeadlines() && x.data.isHere(db) {
		return space
	}
	return nil
}

// isPaced reports whether the leader schedules the removal of expired keys. Below level 6, some node may not know that
// its reads have to wait for deadlines that are held back. A replica leaves the removal to its primary.
func (x *expiry) isPaced() bool { return x.entry.level >= 6 && !x.source.protected }

// mayHold reports whether deadlines may be held back. While a disk is full or stalled, reads cannot wait for an entry.
func (x *expiry) mayHold() bool {
	return x.isPaced() && (x.opt.Overdue == nil || x.opt.Overdue.UpToMs == 0)
}

// NextEntry is like Engine.Deadline, but holds deadlines back so that they share entries.
func (x *expiry) NextEntry() (unixMs int64, ok bool) {
	if !x.mayHold() {
		return x.data.transfers.before(x.deadline())
	}
	x.refresh()
	return x.data.transfers.before(x.blocked.retriesBefore(x.entryMs, x.entryMs != timers.Never))
}

// Held returns the range of times in which the leader may be holding back deadlines of keys. firstMs is the first such
// deadline, and is above lastMs if there is none. The range is empty during Apply, whose entry has the present time.
func (x *expiry) Held() (firstMs, lastMs int64) {
	if x.entry.index > x.entry.applied || !x.mayHold() {
		return timers.Never, 0
	}
	x.refresh()
	return x.keys.NextMs, x.entry.clockMs + timers.HoldMs
}

// Meets reports whether a read names a key that expires, or loses an element, after the time of the state and by
// upToMs. mayMeet is true instead if the arguments do not tell which keys the read examines.
func (x *expiry) Meets(db int, cmd *Command, args [][]byte, upToMs int64) (meets, mayMeet bool) {
	if len(cmd.Keys) == 0 || cmd.Flags&CatScripting != 0 || cmd.readsUnnamedKeys(args) || len(args) > ShortRead ||
		db >= len(x.data.dbs) || x.data.isDividing() {
		return false, !cmd.Has(IgnoresDB)
	}
	x.named, _ = cmd.KeysOf(args, x.named) // the command itself rejects malformed arguments
	for _, key := range x.named {
		meets = meets || timers.Expires(x.data.dbs[x.data.numberOf(db, key)].space, key, x.entry.clockMs, upToMs)
	}
	x.named = forget(x.named)
	return meets, false
}

// AnyDue reports whether a key that matches may expire, or lose an element, by upToMs.
func (x *expiry) AnyDue(upToMs int64, matches func(key []byte) bool) bool {
	for db := range x.data.used {
		if space := x.expiring(db); space != nil && timers.AnyDue(space, upToMs, matches) {
			return true
		}
	}
	return false
}

// Backlog reports whether expired keys or elements wait for a SweepEntry, and counts the keys with deadlines.
func (x *expiry) Backlog() (expiring int, exists bool) {
	x.refresh()
	return x.keys.Count, x.keys.HasBacklog && x.isPaced()
}

// WalkBacklog runs one step of a timers.Walk, and reports whether more keys may remain. REQUIRES: Apply is not running.
func (x *expiry) WalkBacklog(visit func(key []byte) bool) (more bool) {
	if _, exists := x.Backlog(); !exists {
		x.walk = timers.Walk{}
		return false
	}
	return x.walk.Step(x.data.used, x.expiring, x.entry.clockMs, visit)
}

// An entry removes a limited number of expired keys and elements. The others are invisible to commands until a later
// entry removes them. Below level 6 the limit is dueMax. From then on it is dueStep for an entry without operations,
// and a quarter of that for other entries, because a turn may apply several of those. An entry that begins with opSweep
// carries its own limit, which the leader chooses by its clock.
const (
	dueMax  = 20_000
	dueStep = 256
	opSweep = 21
)

// SweepEntry returns the data of an entry that removes up to n expired keys and elements. Each such entry also examines
// all calls that wait for locks, so n is raised if that fixed cost would leave hardly any time for the removal.
func (x *expiry) SweepEntry(n int) []byte {
	const lockersPerKey = 16 // examining this many calls takes about as long as removing one key
	n = max(n, x.blocked.calls.Lockers()/lockersPerKey)
	return binary.AppendUvarint(append(LevelBatch(x.entry.level), opSweep), uint64(n))
}

// dueLimit returns how many expired keys and elements the entry may remove. REQUIRES: r is at the start of the batch.
func (r *batchReader) dueLimit(level int) int {
	switch {
	case level < 6:
		return dueMax
	case !r.more():
		return dueStep
	case r.data[r.pos] != opSweep:
		return dueStep / 4
	}
	r.kind()
	return int(min(r.uint(), dueMax))
}
