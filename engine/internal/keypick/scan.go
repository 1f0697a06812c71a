package keypick

import (
	"iter"
	"strings"

	"github.com/laurocaetano/foxtail/engine/internal/suggest"
	"github.com/laurocaetano/foxtail/engine/keyspace"
	"github.com/laurocaetano/foxtail/engine/value"
)

const (
	// hashes is the number of possible key hashes, and therefore of positions of a scan.
	hashes = 1 << 32
	// viewCallsMax is the maximum number of SCAN calls for a full iteration over a frozen view of a keyspace. Each
	// such call examines all keys, so the total work would otherwise be quadratic in the number of keys.
	viewCallsMax = 256
)

// Scan is like Space.Scan, with the same cursors, but ends the step early after f has returned false. The step ends
// only at a multiple of grain, which is 1 or Grain.
//
// Scan also works on a view. There it examines all keys, ignores the result of f, and calls f for the keys in a range
// of hashes that contains at least count keys on average.
func Scan(space *keyspace.Space, isView bool, cursor, grain uint64, count int, f func(keyspace.Record) bool) uint64 {
	if isView {
		return scanView(space, cursor, grain, count, f)
	}
	var end uint64  // once the step must end, the first hash that is left to the next step
	var last []byte // the key that f has seen last
	isCut, hasVisited := false, false
	visit := func(rec keyspace.Record) {
		// The cursor is a hash, so a step must not end between keys of equal hash.
		if isCut = isCut || end > 0 && uint64(space.Hash(rec.Key())) >= end; isCut {
			return
		}
		last, hasVisited = rec.Key(), true
		if !f(rec) {
			end = grainEnd(uint64(space.Hash(last)), grain)
		}
	}
	next := space.Scan(cursor, count, visit)
	if hasVisited {
		end = grainEnd(uint64(space.Hash(last)), grain)
	}
	for !isCut && next != 0 && next < end {
		next = space.Scan(next, 1, visit)
	}
	if isCut {
		return end
	}
	return next &^ (grain - 1)
}

func scanView(space *keyspace.Space, cursor, grain uint64, count int, f func(keyspace.Record) bool) uint64 {
	width := max(uint64(max(count, 1))*hashes/uint64(max(space.Len(), 1)), hashes/viewCallsMax)
	next := (cursor + width) &^ (grain - 1)
	// The callback of Prefix escapes to the heap. The records are pulled so that f does not escape with that callback,
	// which would make every SCAN allocate its state and its list of keys, also outside views.
	pull, stop := iter.Pull(func(yield func(keyspace.Record) bool) {
		space.Prefix(nil, func(rec keyspace.Record) bool {
			hash := uint64(space.Hash(rec.Key()))
			return hash < cursor || hash >= next || yield(rec)
		})
	})
	defer stop()
	for rec, ok := pull(); ok; rec, ok = pull() {
		f(rec)
	}
	if next >= hashes {
		return 0
	}
	return next
}

// TypeNamed returns the type for a name as the TYPE command reports it, or TypeNone for an unknown name.
func TypeNamed(name []byte) value.Type {
	for t := value.TypeString; t <= suggest.Type; t++ {
		if n := t.String(); n != "" && strings.EqualFold(string(name), n) {
			return t
		}
	}
	return value.TypeNone
}
