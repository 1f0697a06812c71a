// Package randomkey picks a random key of a keyspace that may still contain expired keys.
package randomkey

import (
	"bytes"
	"iter"
	"math/rand/v2"

	"github.com/laurocaetano/foxtail/engine/keyspace"
)

// tries is the maximum number of keys that Sample examines.
const tries = 100

// Sample returns a random key that has not expired by nowMs. It takes constant time, so it may find no key if most keys
// have expired. If isReplicated is true, every node picks the same key. REQUIRES: space is not empty.
func Sample(space *keyspace.Space, nowMs int64, r *rand.Rand, isReplicated bool) (key []byte, found bool) {
	for range tries {
		var rec keyspace.Record
		if isReplicated {
			rec = KeyAfter(space, r.Uint64())
		} else {
			rec, _ = space.RandomKey(r.Uint64())
		}
		if isLive(rec, nowMs) {
			return rec.Key(), true
		}
	}
	return nil, false
}

// Search is like Sample, but examines keys from a random position on until it finds a live one, if necessary all keys.
func Search(spaces iter.Seq2[int, *keyspace.Space], nowMs int64, r *rand.Rand) (key []byte, found bool) {
	visit := func(rec keyspace.Record) {
		if !found && isLive(rec, nowMs) {
			key, found = rec.Key(), true
		}
	}
	for _, from := range []uint64{uint64(r.Uint32()), 0} {
		for _, space := range spaces {
			for cursor, more := from, true; more && !found; more = cursor != 0 {
				cursor = space.Scan(cursor, tries, visit)
			}
		}
	}
	return key, found
}

func isLive(rec keyspace.Record, nowMs int64) bool {
	ms, expires := rec.DeadlineMs()
	return !expires || ms > nowMs
}

// KeyAfter returns the first key at or after a random position in hash order. Among keys with equal hashes, it returns
// the smallest key. Unlike Space.RandomKey, it returns the same key on every node. REQUIRES: space is not empty.
func KeyAfter(space *keyspace.Space, random uint64) (least keyspace.Record) {
	found := false
	visit := func(rec keyspace.Record) {
		if !found || bytes.Compare(rec.Key(), least.Key()) < 0 {
			least, found = rec, true
		}
	}
	for cursor := random >> 32; !found; {
		cursor = space.Scan(cursor, 1, visit) // Scan returns 0 at the end, so the search wraps around
	}
	return least
}
