package timers

import (
	"math"
	"sort"

	"github.com/laurocaetano/foxtail/engine/internal/blocking"
	"github.com/laurocaetano/foxtail/engine/keyspace"
	"github.com/laurocaetano/foxtail/engine/value"
)

const (
	// HoldMs is the longest time for which the leader delays the log entry for a deadline. Foxtail promises a delay of
	// at most 100 ms, which leaves 10 ms for committing the entry.
	HoldMs = 90
	// holdPercent is the longest delay of a blocked call's timeout, as a percentage of the timeout's length.
	holdPercent = 9
	// scanMax limits how many timers one call examines. If more are due, an entry is proposed without delay.
	scanMax = 256
	// Never is later than all deadlines.
	Never = math.MaxInt64
)

// Keys summarizes the deadlines of keys and of their elements, as of the time of the last applied log entry.
type Keys struct {
	NextMs     int64 // the first deadline after the time of the last applied entry, or Never
	HasBacklog bool  // some keys or elements have expired, but are not removed yet
	// Count is the number of keys with a TTL, plus the number of hashes and sets in which a field or member has a TTL.
	// A key of both kinds counts twice.
	Count int
}

// Add includes the deadlines of a keyspace in the summary. stateMs is the time of the last applied log entry.
func (k *Keys) Add(space *keyspace.Space, stateMs int64) {
	k.Count += space.Expires() + space.WithExpiringElements(uint8(value.TypeHash)) +
		space.WithExpiringElements(uint8(value.TypeSet))
	next, has := First(space)
	if has && next <= stateMs {
		k.HasBacklog = true
		next, has = space.NextDeadlineAfter(stateMs)
	}
	if has {
		k.NextMs = min(k.NextMs, next)
	}
}

// First returns the earliest deadline of a key or an element. space may be nil.
func First(space *keyspace.Space) (next int64, has bool) {
	if space == nil {
		return 0, false
	}
	next, has = space.NextDeadline()
	if _, ms, hasElement := space.NextElement(); hasElement && (!has || ms < next) {
		next, has = ms, true
	}
	return next, has
}

// EntryAt returns the Unix time at which the leader must propose a log entry to expire keys or to time out blocked
// calls, or Never. stateMs is the time of the last applied entry. firedMs is the time of the last entry that expired a
// key or timed out a call.
func EntryAt(keys Keys, calls *blocking.Index, stateMs, firedMs int64) int64 {
	heldUntil := min(firedMs, stateMs) + HoldMs
	at := keys.NextMs

	// A lock may expire late by only a fraction of its lease, but the length of the lease is not stored. So no expiry
	// is delayed while any call waits for a lock.
	if calls.Lockers() == 0 {
		at = max(at, heldUntil)
	}

	// The leader normally removes a backlog of expired keys with sweep entries. Schedule an ordinary entry too, so
	// that the backlog shrinks even if the sweeps are refused.
	if keys.HasBacklog {
		at = min(at, stateMs+HoldMs)
	}

	seen := 0
	if calls.Len() > 0 {
		calls.ScanDeadlines(func(call *blocking.Call) bool {
			delay := min(int64(call.SlackMs), max(heldUntil-call.DeadlineMs, 0))
			seen++
			// Without a delay, the scan ends at this call, and no later call can need an earlier entry.
			if seen == scanMax {
				delay = 0
			}
			at = min(at, call.DeadlineMs+delay)
			return call.DeadlineMs < at
		})
	}
	return at
}

// SlackMs returns by how much a timeout of the given length may be delayed.
func SlackMs(lengthMs int64) uint8 {
	return uint8(min(max(lengthMs, 0), HoldMs*100/holdPercent) * holdPercent / 100)
}

// Expires reports whether a key is visible at stateMs, and expires or loses an element by upToMs. space may be nil.
func Expires(space *keyspace.Space, key []byte, stateMs, upToMs int64) bool {
	if space == nil {
		return false
	}
	rec, found := space.Get(key)
	if !found {
		return false
	}
	if ms, has := rec.DeadlineMs(); has && ms <= upToMs {
		return ms > stateMs
	}
	return value.HasDue(rec, upToMs)
}

// AnyDue reports whether a key for which matches returns true expires, or has an element that expires, by upToMs. It
// also returns true if too many keys are due to examine them all.
func AnyDue(space *keyspace.Space, upToMs int64, matches func(key []byte) bool) (found bool) {
	seen := 0
	visit := func(rec keyspace.Record) bool {
		seen++
		found = found || seen >= scanMax || matches(rec.Key())
		return !found
	}
	space.EachDueKey(new(keyspace.DueCursor), upToMs, visit)
	space.EachDueElement(new(keyspace.DueCursor), upToMs, visit)
	return found
}

// CountDue returns the number of keys whose deadline is not after nowMs.
func CountDue(space *keyspace.Space, nowMs int64) int {
	if first, has := space.NextDeadline(); !has || first > nowMs {
		return 0
	}
	return sort.Search(space.Expires(), func(rank int) bool {
		// For an argument below space.Expires(), RandomExpiring returns the key with that rank in deadline order.
		ref, _ := space.RandomExpiring(uint64(rank))
		ms, _ := space.At(ref).DeadlineMs()
		return ms > nowMs
	})
}
