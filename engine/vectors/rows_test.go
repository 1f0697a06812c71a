package vectors

import (
	"bytes"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
)

// storedBytes returns the memory of the rows in all blocks.
func (r *rows) storedBytes() (n int) {
	for _, page := range r.pages {
		for _, fill := range page.fills {
			n += int(fill.stored) * r.size
		}
	}
	return n
}

// sameAsFresh compares s with a new Store that has the same vectors in its lowest slots.
func sameAsFresh(t *testing.T, r *rand.Rand, s *Store, want map[uint32][]float32) {
	t.Helper()
	slots := slices.Sorted(maps.Keys(want))
	fresh := NewStore(s.Options())
	for i, slot := range slots {
		if err := fresh.Set(uint32(i), want[slot]); err != nil {
			t.Fatal(err)
		}
		if !bytes.Equal(s.AppendEncoded(nil, slot), fresh.AppendEncoded(nil, uint32(i))) {
			t.Fatalf("slot %d has another vector", slot)
		}
	}
	var q Query
	if err := s.Prepare(&q, normalVector(r, s.Options().Dim)); err != nil {
		t.Fatal(err)
	}
	for _, search := range []func(*Store, *Query, Wanted, []Found) ([]Found, bool){(*Store).Scan, (*Store).Signs} {
		got, _ := search(s, &q, Wanted{Count: 5}, nil)
		got, _ = s.Refine(&q, got, 5, nil)
		expected, _ := search(fresh, &q, Wanted{Count: 5}, nil)
		expected, _ = fresh.Refine(&q, expected, 5, nil)
		if !slices.EqualFunc(got, expected, func(a, b Found) bool {
			return a.Slot == slots[b.Slot] &&
				a.Distance == b.Distance
		}) {
			t.Fatalf("found %v, and %v in dense slots", got, expected)
		}
	}
	for _, rows := range []*rows{&s.records, &s.floats, &s.signs.groups, &s.signs.lengths} {
		if live := int(rows.live) * rows.size; rows.storedBytes() > live+live/2+rows.size {
			t.Fatalf("%d bytes are stored for live rows of %d", rows.storedBytes(), live)
		}
	}
}

// A Store packs and unpacks its blocks as it shrinks and grows. Search results and existing clones must not change.
func TestStoreReturnsMemory(t *testing.T) {
	r := rand.New(rand.NewPCG(5, 5))
	for _, o := range []StoreOptions{{Dim: 3, Form: Bits}, {Dim: 100, Form: Floats, Metric: L2}, {Dim: 300}} {
		s, want := NewStore(o), map[uint32][]float32{}
		for _, percent := range []int{100, 80, 30, 1, 60, 0, 5} {
			clone, cloned := s.Clone(), maps.Clone(want)
			slots := r.Perm(1500)
			if percent == 100 || percent == 5 {
				slices.Sort(slots)
			}
			for _, slot := range slots {
				slot := uint32(slot)
				if r.IntN(100) >= percent {
					s.Clear(slot)
					delete(want, slot)
				} else if want[slot] = normalVector(r, o.Dim); s.Set(slot, want[slot]) != nil {
					t.Fatal("a vector was refused")
				}
			}
			sameAsFresh(t, r, s, want)
			sameAsFresh(t, r, clone, cloned)
		}
	}
}
