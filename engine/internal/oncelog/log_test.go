package oncelog

import (
	"bytes"
	"cmp"
	"math/rand/v2"
	"slices"
	"testing"
)

type modelCall struct {
	session Session
	number  uint64
	value   []byte
	order   int64
}

func (c modelCall) is(r Record) bool {
	return r != nil && r.Session() == c.session && r.Number() == c.number && bytes.Equal(r.Value(), c.value) &&
		r.Order() == c.order && r.Version() == uint64(2*c.order)
}

func wantCalls(t *testing.T, want []modelCall, got []Record) {
	t.Helper()
	if !slices.EqualFunc(want, got, modelCall.is) {
		t.Fatalf("%d records differ from the %d expected ones", len(got), len(want))
	}
}

// A Log must match a plain slice while it grows, shrinks and replaces records. An open snapshot must not change.
func TestLogEqualsList(t *testing.T) {
	r, l := rand.New(rand.NewPCG(1, 2)), New([4]uint64{1, 2, 3, 4})
	var list, frozen []modelCall
	snapshot, order := l.Snapshot(), int64(0)
	for round, window := range []int{3, 2500, 2500, 10, 0, 1200, 1, 300} {
		for step := range 3000 {
			order++
			c := modelCall{Session{11: byte(r.IntN(40))}, r.Uint64N(400), make([]byte, r.IntN(30)), order}
			if step%1000 == 500 {
				c.value = make([]byte, chunkMax-valueAt+step/1000-1)
			}
			copy(c.value, []byte{byte(order), byte(order >> 8)})
			at := slices.IndexFunc(list, func(o modelCall) bool {
				return o.number == c.number && o.session == c.session
			})
			if got := l.Get(c.session, c.number); at < 0 && got != nil || at >= 0 && !list[at].is(got) {
				t.Fatalf("round %d, step %d: Get is wrong for item %d", round, step, at)
			}
			if at >= 0 {
				list = slices.Delete(list, at, at+1)
			}
			l.Put(c.session, c.number, c.value, order, uint64(2*order))
			for list = append(list, c); len(list) > window; list = list[1:] {
				if !list[0].is(l.Pop()) {
					t.Fatalf("round %d, step %d: Pop is wrong", round, step)
				}
			}
		}
		if round%3 == 2 {
			l.DeleteFunc(func(r Record) bool { return r.Session()[11]%2 == 0 })
			list = slices.DeleteFunc(list, func(c modelCall) bool { return c.session[11]%2 == 0 })
		}
		checkLog(t, l, list)
		var sorted []Record
		snapshot.Sorted(func(r Record) bool { sorted = append(sorted, r); return true })
		wantCalls(t, frozen, sorted)
		snapshot, frozen = l.Snapshot(), slices.SortedFunc(slices.Values(list), func(a, b modelCall) int {
			return cmp.Or(bytes.Compare(a.session[:], b.session[:]), cmp.Compare(a.number, b.number))
		})
	}
}

func checkLog(t *testing.T, l *Log, list []modelCall) {
	t.Helper()
	var all []Record
	l.Each(func(r Record) { all = append(all, r) })
	wantCalls(t, list, all)
	size, sessions := 0, map[Session]bool{}
	for _, c := range list {
		size, sessions[c.session] = size+KeyBytes+len(c.value), true
	}
	for i := range byte(40) {
		if s := (Session{11: i}); l.Has(s) != sessions[s] {
			t.Fatalf("Has is wrong for session %d", i)
		}
	}
	if l.Len() != len(list) || l.Bytes() != size || len(l.tables) > 3 {
		t.Fatalf("%d records of %d bytes in %d tables, want %d of %d",
			l.Len(), l.Bytes(), len(l.tables), len(list), size)
	}
}

func TestSnapshotReportsRetainedBytes(t *testing.T) {
	l := New([4]uint64{})
	l.Put(Session{}, 1, []byte("a"), 1, 1)
	s := l.Snapshot()
	l.Put(Session{}, 2, []byte("b"), 2, 2)
	for pops, want := range []int{0, valueAt + 1, valueAt + 1} {
		if pops > 0 {
			l.Pop()
		}
		if got := s.Retained(); got != want {
			t.Errorf("after %d pops the snapshot retains %d bytes, want %d", pops, got, want)
		}
	}
}
