package keyspace

import "unsafe"

// hints are where the last Prefetcher.Load has found its keys in the index. Those keys are nearly always asked for
// next, in that order, and then need neither a hash nor a search. A hint may be stale or for another key: it only says
// which record to compare first.
type hints struct {
	all     [PrefetchMax]hint
	next, n int // all[next] was used last, or is the first
}

type hint struct {
	key  uintptr
	hash uint32
	at   uint32 // in the segment of hash
}

func addressOf(key []byte) uintptr { return uintptr(unsafe.Pointer(unsafe.SliceData(key))) }

// isInside reports whether part begins in the memory of whole.
func isInside(part, whole []byte) bool { return addressOf(part)-addressOf(whole) < uintptr(len(whole)) }

// locate is lookup that also returns the hash of key.
func (s *Space) locate(key []byte) (uint32, handle, Record) {
	if t := &s.hints; t.next < t.n {
		if t.all[t.next].key != addressOf(key) {
			t.next++
		}
		if t.next < t.n && t.all[t.next].key == addressOf(key) {
			x := &t.all[t.next]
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
