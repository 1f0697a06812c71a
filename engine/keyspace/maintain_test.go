package keyspace

import (
	"fmt"
	"testing"
	"unsafe"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// The values of a full cache are replaced by larger ones. The total size stays the same, but free slots accumulate in
// the old size class, and compaction must reclaim them.
func TestCompactionKeepsUpWithABusyCache(t *testing.T) {
	const keys = 60_000
	s := New([4]uint64{1, 2, 3, 4})
	small, large := make([]byte, 180), make([]byte, 380)
	for i := range keys {
		s.Set(fmt.Append(nil, "old:", i), small, SetOptions{Version: 1})
	}
	for i := range keys {
		s.Delete(fmt.Append(nil, "old:", i*7919%keys), 2)
		if i%2 == 0 {
			s.Set(fmt.Append(nil, "new:", i), large, SetOptions{Version: 2})
		}
		if i%64 == 0 {
			s.Maintain(0)
		}
		if s.arena.bytes > s.arena.used*135/100 {
			t.Fatalf("after %d evictions, %d bytes hold %d", i, s.arena.bytes, s.arena.used)
		}
	}
}

func TestFullPagesOfSmallRecordsHaveTheirOwnSpans(t *testing.T) {
	for class := classOf(32); class <= classOf(512); class++ {
		if size := classSize(class); pageBytes(size, 256)%spanUnit != 0 {
			t.Errorf("slots of %d bytes get pages of %d, want a multiple of %d", size, pageBytes(size, 256), spanUnit)
		}
	}
}

func TestIndexShrinksWithTheKeys(t *testing.T) {
	const keys = 50_000
	s := New([4]uint64{0x9e3779b97f4a7c15, 0xbf58476d1ce4e5b9, 0x94d049bb133111eb, 0xd6e8feb86659fd93})
	for i := range keys {
		s.Set(fmt.Append(nil, i), nil, SetOptions{Version: 1})
	}
	for i := range keys * 3 / 4 {
		s.Delete(fmt.Append(nil, i), 2)
		if s.index.slots*55/100 > s.Len() {
			t.Fatalf("%d slots hold %d keys", s.index.slots, s.Len())
		}
	}
}

// Several pages of tiny records share one span of Go's allocator. Other size classes can reuse only whole spans, so
// compaction must free all pages of a span.
func TestCompactionOfTinyRecordsFreesWholeSpans(t *testing.T) {
	tier.Medium(t)
	const keys = 200_000
	s := New([4]uint64{1, 2, 3, 4})
	for i := range keys {
		s.Set(fmt.Appendf(nil, "%013d", i), []byte{'v'}, SetOptions{Version: 1})
	}
	for i := range keys / 2 {
		s.Delete(fmt.Appendf(nil, "%013d", i*7919%keys), 2)
		s.Maintain(4)
	}
	units := map[uintptr]bool{}
	for _, p := range s.arena.pages {
		if p.data != nil {
			first := uintptr(unsafe.Pointer(&p.data[0]))
			units[first/spanUnit], units[(first+uintptr(len(p.data))-1)/spanUnit] = true, true
		}
	}
	if held := len(units) * spanUnit; held > s.arena.bytes*115/100 || s.arena.bytes > s.arena.used*3/2 {
		t.Errorf("%d bytes of records are in %d bytes of pages, which hold %d", s.arena.used, s.arena.bytes, held)
	}
	for i := keys / 2; i < keys; i++ {
		if r, found := s.Get(fmt.Appendf(nil, "%013d", i*7919%keys)); !found || string(r.Value()) != "v" {
			t.Fatalf("key %d is lost", i*7919%keys)
		}
	}
}
