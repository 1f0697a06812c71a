package eviction

import (
	"math/rand/v2"

	"github.com/laurocaetano/foxtail/engine/keyspace"
)

// Search finds out whether a key can be evicted. It remembers its last result, because it is asked in each turn and
// there may be a million locks.
type Search struct {
	policy Policy
	db     int
	key    []byte // that could be evicted the last time; nil: none
	pause  int    // how often the answer is still no, without a search
}

// SearchKeys is how many keys a call of FindsKey looks at, on average, while it finds none.
const SearchKeys = 256

// FindsKey reports whether the policy permits to remove a key that is not spared.
func (s *Search) FindsKey(data Keys, p Policy, random func() *rand.Rand) bool {
	hasKeys := false
	for db := range data.Databases() {
		space, keys, spared := data.Permitted(db, p)
		if keys > spared {
			return true
		}
		if keys > 0 && db == s.db && s.lastKeyCanGo(data, space, p) {
			return true
		}
		hasKeys = hasKeys || keys > 0
	}

	// Counting has not decided the question, because it is not known how many locks are still held.
	return hasKeys && s.search(data, p, random())
}

func (s *Search) lastKeyCanGo(data Keys, space *keyspace.Space, p Policy) bool {
	rec, found := space.Get(s.key)
	if !found {
		return false
	}
	_, expires := rec.DeadlineMs()
	return (expires || !p.Volatile) && !data.Spares(s.db, rec)
}

// search looks for a key that the policy may evict, remembers that key, and reports whether one exists. After a
// failure, the next s.pause calls return false at once, which limits the average cost to about SearchKeys keys per
// call.
func (s *Search) search(data Keys, p Policy, random *rand.Rand) bool {
	if s.pause > 0 && s.policy == p {
		s.pause--
		return false
	}

	*s = Search{policy: p}
	looked := 0
	for db := 0; db < data.Databases() && s.key == nil; db++ {
		space, keys, _ := data.Permitted(db, p)
		eachCandidate(space, p, random.Uint64(), keys, func(r keyspace.Ref) bool {
			looked++
			if !data.Spares(db, space.At(r)) {
				s.db, s.key = db, append([]byte{}, space.At(r).Key()...)
			}
			return s.key == nil
		})
	}

	if s.key == nil {
		s.pause = looked / SearchKeys
	}
	return s.key != nil
}
