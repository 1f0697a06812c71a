package keyspace

import (
	"bytes"
	"slices"
)

// unsorted holds the new keys that are in no leaf yet (K1), in buckets by their range. To put a key into a leaf costs
// more than all else that a new key needs, so it is left until a walk in order comes to the bucket, or Maintain has
// time. A key that is deleted before never enters a leaf.
type unsorted struct {
	buckets
	full  int  // a bucket with so many handles is cut or emptied; at most bucketMax
	most  int  // buckets
	later bool // there may be any number of buckets

	came  int // keys since the last call of Maintain
	quiet int // calls of Maintain in a row before which few keys came

	walking bool // Range is running: the leaves must not change

	keys   []handle // for keysOf
	sorted []unsortedKey
}

const (
	// bucketsMax bounds what Snapshot copies. So many buckets hold two million keys.
	bucketsMax = 4096

	cutParts   = 4              // buckets that are made of a full one
	cutSamples = 4*cutParts - 1 // keys that tell where

	quietCalls = 16 // of Maintain, after which it empties buckets
)

func (u *unsorted) init() { u.buckets, u.full, u.most = noBuckets(), bucketMax, bucketsMax }

// Expect prepares an empty space for n keys.
func (s *Space) Expect(n int) {
	if s.index.n == 0 {
		s.index.reserve(n)
	}
}

// SortLater lets any number of new keys wait until something needs their order: a fast way to fill a space.
// SortLater(false) sorts all that wait.
func (s *Space) SortLater(yes bool) {
	if s.unsorted.later = yes; !yes {
		s.sort()
	}
}

// addUnsorted lets the key of a new record wait.
func (s *Space) addUnsorted(key []byte, h handle) {
	u := &s.unsorted
	u.came++
	s.arena.setWaiting(h, true)
	i := u.find(key)
	b := &u.all[i]
	if u.note(b, h, 1); len(b.handles) >= u.full {
		s.makeRoom(i)
	}
}

// removeUnsorted forgets a key that waits.
func (s *Space) removeUnsorted(key []byte, h handle) {
	u := &s.unsorted
	s.arena.setWaiting(h, false)
	i := u.find(key)
	b := &u.all[i]
	if u.note(b, h, -1); b.n == 0 {
		s.clearBucket(b)
		u.join(i)
	} else if len(b.handles) >= u.full {
		s.makeRoom(i)
	}
}

// keysOf returns the handles of the keys of b, valid until the next call.
func (u *unsorted) keysOf(b *bucket) []handle {
	u.keys = b.appendKeys(u.keys[:0])
	return u.keys
}

// clearBucket takes all handles out of b. It leaves their memory to a snapshot that may read it (K2).
func (s *Space) clearBucket(b *bucket) {
	if b.handles, b.n = b.handles[:0], 0; len(s.snapshots) > 0 {
		s.unsorted.setHandles(b, nil)
	}
}

// makeRoom makes room in the full bucket i: it drops the handles of keys that have gone, or cuts the bucket, or puts
// its keys into leaves.
func (s *Space) makeRoom(i int) {
	u := &s.unsorted
	keys, parts := u.keysOf(&u.all[i]), 1
	s.clearBucket(&u.all[i])
	if len(keys) > u.full/2 {
		if !s.cut(i, keys) {
			s.enter(keys)
			return
		}
		parts = cutParts
	}
	for _, h := range keys {
		at := i
		if parts > 1 {
			at = u.findAmong(s.record(h).Key(), i, parts)
		}
		u.note(&u.all[at], h, 1)
	}
}

// cut divides the range of the empty bucket i, so that each part has about as many of these keys. It returns false if
// there are too many buckets, or if the keys came in ascending order: such keys enter leaves cheaply.
func (s *Space) cut(i int, keys []handle) bool {
	u := &s.unsorted
	if len(u.all)+cutParts-1 > u.most && !u.later {
		return false
	}
	s.loadKeys(keys)
	var samples [cutSamples][]byte
	for j := range samples {
		samples[j] = s.record(keys[j*len(keys)/cutSamples]).Key()
	}
	if slices.IsSortedFunc(samples[:], bytes.Compare) {
		return false
	}
	slices.SortFunc(samples[:], bytes.Compare)
	var lows [cutParts - 1][]byte
	for j := range lows {
		at := (j+1)*(cutSamples+1)/cutParts - 1
		lows[j] = bytes.Clone(sepOf(samples[at], commonPrefix(samples[at-1], samples[at])))
	}
	u.insert(i, lows[:]...)
	for j := range lows {
		u.setHandles(&u.all[i+1+j], make([]handle, 0, u.full/2))
	}
	return true
}

// emptyBucket puts the keys of bucket i into leaves. The numbers of buckets may change.
func (s *Space) emptyBucket(i int) {
	u := &s.unsorted
	if b := &u.all[i]; b.n > 0 {
		s.enter(u.keysOf(b))
		s.clearBucket(b)
		u.join(i)
	}
}

// sort puts all keys into leaves, in ascending order, so that they fill them.
func (s *Space) sort() {
	u := &s.unsorted
	for i := range u.all {
		s.enter(u.keysOf(&u.all[i]))
	}
	u.buckets = noBuckets()
}

// sortSome puts at most budget keys into leaves, once new keys have come more slowly than that for a while. It reports
// whether there is more to do now. The first bucket stays, for keys that are soon deleted.
func (s *Space) sortSome(budget int) bool {
	u := &s.unsorted
	if u.quiet++; u.came >= budget {
		u.quiet = 0
	}
	u.came = 0
	if u.quiet < quietCalls || u.later || len(s.snapshots) > 0 {
		return false
	}
	for budget > 0 && len(u.all) > 1 {
		b := &u.all[len(u.all)-1]
		b.handles = b.appendKeys(b.handles[:0])
		stay := max(0, len(b.handles)-budget)
		budget -= len(b.handles) - stay + 1
		s.enter(b.handles[stay:])
		if b.handles, b.n = b.handles[:stay], int32(stay); stay == 0 {
			u.remove(len(u.all) - 1)
		}
	}
	return len(u.all) > 1
}
