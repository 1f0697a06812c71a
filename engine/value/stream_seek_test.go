package value

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// Some deleted entries of the stream have greater IDs than entries that were added later, as is possible after XSETID.
func TestStreamSeekEqualsScan(t *testing.T) {
	r := rand.New(rand.NewPCG(9, 9))
	limits := DefaultLimits()
	for _, gap := range []uint64{1, 3, 500, 1 << 40} {
		s, id := NewStream(), StreamID{1, 0}
		var live, asked []StreamID
		for range 400 {
			id.Seq += 1 + r.Uint64N(3)
			if r.Uint64N(gap+1) > 1 {
				id = StreamID{id.Ms + 1 + r.Uint64N(gap), r.Uint64N(2)}
			}
			fields := [][]byte{[]byte("f"), []byte(strings.Repeat("7", r.IntN(140))), []byte("g"), nil}
			s.Append(id, fields[:2+2*(r.IntN(9)/8)], &limits)
			live, asked = append(live, id), append(asked, id, StreamID{id.Ms, id.Seq + 1})
			i := []int{0, len(live) - 1, r.IntN(len(live))}[r.IntN(3)]
			if r.IntN(3) == 0 && len(live) > 1 {
				s.Remove(live[i])
				live = slices.Delete(live, i, i+1)
				id, s.Last = live[len(live)-1], live[len(live)-1]
			}
		}
		finder := s.Finder()
		for _, id := range asked {
			var up, down []StreamID
			s.Ascend(id, StreamIDMax, func(e StreamEntry) bool { up = append(up, e.ID); return len(up) < 2 })
			s.Descend(StreamID{}, id, func(e StreamEntry) bool { down = append(down, e.ID); return false })
			at := slices.IndexFunc(append(live, StreamIDMax), func(x StreamID) bool { return !x.Before(id) })
			end, has := at, at < len(live) && live[at] == id
			if has {
				end++
			}
			_, found := s.Find(id)
			e, foundNext, steps := finder.Find(id)
			if found != has || foundNext != has || has && e.ID != id || steps != s.StepsToFind(id) ||
				!slices.Equal(up, live[at:min(at+2, len(live))]) || !slices.Equal(down, live[max(end-1, 0):end]) {
				t.Fatalf("gap %d, %v: found %v and %v, want %v; up %v, down %v",
					gap, id, found, foundNext, has, up, down)
			}
		}
	}
}
