package keyspace

import (
	"bytes"
	"cmp"
	"runtime"
	"slices"
)

// unsortedMax is how many new keys wait to enter the order, unless SortLater lets them all wait. Eight times as many
// gain nothing; 64 times as many save a quarter of what a new key costs, but the next SCAN would wait for tens of
// milliseconds.
const unsortedMax = 1024

// unsorted holds the new keys that are in no leaf yet (K1). A key that is soon deleted never enters one, and sorted
// keys enter with fewer cache misses than one by one.
type unsorted struct {
	handles []handle // also of records that have gone or moved since: what is there now has no flagUnsorted, or is here itself
	sorted  []unsortedKey
	later   bool
}

// unsortedKey is a key while it is sorted: its first bytes, without those that all have in common, decide nearly every
// comparison.
type unsortedKey struct {
	h0, h1 uint64
	h      handle
}

// Expect prepares an empty space for n keys.
func (s *Space) Expect(n int) {
	if s.index.n == 0 {
		s.index.reserve(n)
	}
}

// SortLater lets all new keys wait until something needs their order: a fast way to fill a space, after which sorting a
// million keys takes half a second.
func (s *Space) SortLater(yes bool) {
	if s.unsorted.later = yes; !yes {
		s.sort()
	}
}

func (s *Space) addUnsorted(r Record, h handle) {
	r.setUnsorted(true)
	u := &s.unsorted
	u.handles = append(u.handles, h)
	if n := len(u.handles); n >= unsortedMax && (!u.later || n > 2*s.index.n) { // most are of keys that have gone
		s.sort()
	}
}

// sort puts all keys into leaves.
func (s *Space) sort() {
	u := &s.unsorted
	if len(u.handles) == 0 {
		return
	}
	keys := slices.Grow(u.sorted[:0], len(u.handles))
	common, first := 0, []byte(nil)
	for _, h := range u.handles {
		if !s.arena.has(h) || !(Record{b: s.arena.at(h)}).unsorted() {
			continue
		}
		r := s.record(h)
		r.setUnsorted(false)
		if first == nil {
			first, common = r.Key(), len(r.Key())
		}
		common = commonPrefix(first[:common], r.Key())
		keys = append(keys, unsortedKey{h: h})
	}
	for i := range keys {
		key := s.record(keys[i].h).Key()
		keys[i].h0, keys[i].h1 = wordOf(key, common), wordOf(key, common+8)
	}
	slices.SortFunc(keys, func(a, b unsortedKey) int {
		if a.h0 != b.h0 {
			return cmp.Compare(a.h0, b.h0)
		}
		if a.h1 != b.h1 {
			return cmp.Compare(a.h1, b.h1)
		}
		return bytes.Compare(s.record(a.h).Key(), s.record(b.h).Key())
	})
	if s.insertSorted(keys); len(u.handles) <= unsortedMax {
		u.handles, u.sorted = u.handles[:0], keys[:0]
	} else {
		u.handles, u.sorted = nil, nil
	}
}

// insertSorted puts sorted keys into leaves. Those above all others go first and in ascending order, so that they fill
// their leaves. The others go in descending order: then a leaf's sep tells whether the next key is in it, too.
func (s *Space) insertSorted(keys []unsortedKey) {
	n := 0
	if it, ok := s.order.tree.Max(); ok {
		last := s.keyAt(it.l, it.l.n()-1)
		n, _ = slices.BinarySearchFunc(keys, last, func(k unsortedKey, last []byte) int {
			return bytes.Compare(s.record(k.h).Key(), last)
		})
	}
	for i := n; i < len(keys); i++ {
		if (i-n)%PrefetchMax == 0 {
			s.loadRecords(keys[i:min(i+PrefetchMax, len(keys))])
		}
		it, _ := s.order.tree.Max()
		s.orderInsert(it.l, s.record(keys[i].h).Key(), keys[i].h)
	}
	for n > 0 {
		from := max(0, n-PrefetchMax)
		s.insertDescending(keys[from:n])
		n = from
	}
}

// insertDescending inserts at most PrefetchMax sorted keys. It loads first all their records and then all their leaves,
// so that the cache misses overlap, as in Prefetch.
func (s *Space) insertDescending(keys []unsortedKey) {
	s.loadRecords(keys)
	var leaves [PrefetchMax]leaf
	var l leaf
	sum := byte(0)
	for i := len(keys) - 1; i >= 0; i-- {
		if key := s.record(keys[i].h).Key(); l == nil || bytes.Compare(key, l.sep()) < 0 {
			l = s.order.leafFor(key)
			for at := 0; at < len(l); at += cacheLine {
				sum += l[at]
			}
		}
		leaves[i] = l
	}
	runtime.KeepAlive(sum)
	found := s.order.changes
	for i := len(keys) - 1; i >= 0; i-- {
		key, l := s.record(keys[i].h).Key(), leaves[i]
		if found != s.order.changes {
			l = s.order.leafFor(key)
		}
		s.orderInsert(l, key, keys[i].h)
	}
}

// loadRecords gets the beginnings of a few records into the CPU cache at once.
func (s *Space) loadRecords(keys []unsortedKey) {
	sum := byte(0)
	for _, k := range keys {
		b := s.arena.at(k.h)
		sum += b[0] + b[min(cacheLine, len(b)-1)]
	}
	runtime.KeepAlive(sum)
}
