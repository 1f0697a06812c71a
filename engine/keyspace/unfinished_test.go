package keyspace

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
)

type chore struct{ isLeft bool }

func (c *chore) Clone() Object   { return &chore{c.isLeft} }
func (c *chore) Bytes() int      { return 1 }
func (c *chore) NeedsWork() bool { return c.isLeft }

// After any sequence of changes, the Space must know exactly which keys hold objects with unfinished background work
// (invariant K9), whether it is asked often or only at the end.
func TestKeysWithUnfinishedWorkAreTracked(t *testing.T) {
	for _, askEvery := range []int{7, 5000} {
		r, s := rand.New(rand.NewPCG(1, 2)), New([4]uint64{1})
		key := func() []byte { return []byte(strconv.Itoa(r.IntN(1000))) }
		for step := 1; step <= 5000; step++ {
			switch version, isLeft := uint64(step), r.IntN(20) == 0; r.IntN(8) {
			case 0:
				s.Delete(key(), version)
			case 1:
				s.Set(key(), nil, SetOptions{Version: version})
			case 2:
				s.Rename(key(), key(), version)
			case 3, 4:
				if obj, found := s.Mutate(key(), version); found {
					obj.(*chore).isLeft = isLeft
				}
			default:
				s.SetObject(key(), &chore{isLeft}, SetOptions{Version: version})
			}
			if step%askEvery == 0 {
				if n := len(s.unfinished.queue); n > 200 {
					t.Fatalf("step %d: %d keys are noted", step, n)
				}
				checkUnfinished(t, s)
			}
		}
		var items []Item
		s.Range(nil, nil, false, func(rec Record) bool {
			items = append(items, Item{Key: slices.Clone(rec.Key()), Object: rec.Object()})
			return true
		})
		loaded := New(s.seed)
		err := loaded.Load(func() (it Item, ok bool) {
			if ok = len(items) > 0; ok {
				it, items = items[0], items[1:]
			}
			return it, ok
		})
		if err != nil || !loaded.HasUnfinished() {
			t.Fatalf("nothing is unfinished after Load: %v", err)
		}
		checkUnfinished(t, loaded)
	}
}

func checkUnfinished(t *testing.T, s *Space) {
	t.Helper()
	var want, each, inTurn []string
	s.Range(nil, nil, false, func(rec Record) bool {
		if needsWork(rec.Object()) {
			want = append(want, string(rec.Key()))
		}
		return true
	})
	for rec := range s.EachUnfinished {
		each = append(each, string(rec.Key()))
	}
	for range want {
		if rec, found := s.NextUnfinished(); found {
			inTurn = append(inTurn, string(rec.Key()))
		}
	}
	slices.Sort(each)
	slices.Sort(inTurn)
	if !slices.Equal(each, want) || !slices.Equal(inTurn, want) || s.HasUnfinished() != (len(want) > 0) {
		t.Fatalf("all are %v, and one after the other %v; want %v", each, inTurn, want)
	}
}
