// Package keypick picks the keys that RANDOMKEY and SCAN return, where a keyspace's hash index alone cannot do so: the
// keyspace may contain expired keys, or may be a snapshot view, which has no hash index.
package keypick

import (
	"bytes"
	"iter"
	"math/rand/v2"

	"github.com/laurocaetano/foxtail/engine/keyspace"
)

// tries is the maximum number of keys that Sample examines.
const tries = 100

// Sample returns a random key that has not expired by nowMs. It takes constant time, so it may find no key if most keys
// have expired. If isReplicated is true, every node picks the same key.
// REQUIRES: space is not empty, and is not a view.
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

// Search returns a random key that has not expired by nowMs, if there is one. It examines all keys, and works on views.
func Search(spaces iter.Seq2[int, *keyspace.Space], nowMs int64, r *rand.Rand) (key []byte, found bool) {
	live := 0
	for _, space := range spaces {
		space.Prefix(nil, func(rec keyspace.Record) bool {
			if isLive(rec, nowMs) {
				live++
				if r.IntN(live) == 0 { // reservoir sampling
					key = rec.Key()
				}
			}
			return true
		})
	}
	return key, live > 0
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
