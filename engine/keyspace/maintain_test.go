package keyspace

import (
	"fmt"
	"testing"
)

// A full cache whose values become larger leaves free slots in the old size class, while its size stays the same.
func TestCompactionKeepsUpWithABusyCache(t *testing.T) {
	const keys = 60_000
	s := New([4]uint64{1, 2, 3, 4})
	small, large := make([]byte, 180), make([]byte, 380)
	for i := range keys {
		s.Set(fmt.Append(nil, "old:", i), small, SetOptions{Version: 1})
	}
	for i := range keys {
		if s.Delete(fmt.Append(nil, "old:", i*7919%keys), 2); i%2 == 0 {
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
	s := New([4]uint64{1, 2, 3, 4})
	for i := range keys {
		s.Set(fmt.Append(nil, i), nil, SetOptions{Version: 1})
	}
	for i := range keys * 3 / 4 {
		if s.Delete(fmt.Append(nil, i), 2); s.index.slots*55/100 > s.Len() {
			t.Fatalf("%d slots hold %d keys", s.index.slots, s.Len())
		}
	}
}
