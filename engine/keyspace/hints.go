package keyspace

import "unsafe"

// hints caches the index positions of the keys that the last Prefetcher.Load looked up. The same keys are nearly
// always accessed next, in the same order, and then need neither hashing nor a search. A hint may be stale or belong
// to another key, so the record's key is always compared.
type hints struct {
	all     [PrefetchMax]hint
	next, n int // next indexes the most recently used hint (initially 0); n is the number of hints
}

type hint struct {
	key  uintptr
	hash uint32
	at   uint32 // slot position within the index segment that hash selects
}

func addressOf(key []byte) uintptr { return uintptr(unsafe.Pointer(unsafe.SliceData(key))) }

// isInside reports whether part begins in the memory of whole.
func isInside(part, whole []byte) bool { return addressOf(part)-addressOf(whole) < uintptr(len(whole)) }

// locate returns the hash, handle and record of a key. The handle is 0 if the key is absent. It tries the position
// cached by the last prefetch before it searches the index.
func (s *Space) locate(key []byte) (uint32, handle, Record) {
	if t := &s.hints; t.next < t.n {
		// Advance only if the next hint is for this key. The lookup of a key that was not prefetched, such as a read
		// between two writes, must not use up the hints.
		if t.next+1 < t.n && t.all[t.next+1].key == addressOf(key) {
			t.next++
		}
		if t.all[t.next].key == addressOf(key) {
			x := &t.all[t.next]
			// The index may have changed since the prefetch, so the hint is verified. A slot holds hash<<32 | handle.
			if slots := s.index.segment(x.hash).slots; int(x.at) < len(slots) {
				if e := slots[x.at]; e != 0 && uint32(e>>32) == x.hash {
					if r := s.record(handle(e)); string(r.Key()) == string(key) {
						return x.hash, handle(e), r
					}
				}
			}
		}
	}

	hash := s.hashOf(key)
	h, r := s.lookup(hash, key)
	return hash, h, r
}
