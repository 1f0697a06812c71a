package value

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// sharedTestValues returns short, empty and long elements. The long ones are large enough to be stored without a copy,
// and lie in one buffer that must be unchanged when the test ends.
func sharedTestValues(t *testing.T) [][]byte {
	long := make([]byte, sharedMin+50)
	rand.NewChaCha8([32]byte{}).Read(long)
	before := bytes.Clone(long)
	t.Cleanup(func() {
		if !bytes.Equal(long, before) {
			t.Error("a shared element or its surroundings were changed")
		}
	})
	return [][]byte{{}, []byte("7"), []byte("short"), long[:3000], long[10:][:sharedMin], long[20:][:sharedMin+9]}
}

// changeList makes a random change, and returns its result.
func changeList(r *rand.Rand, l *List, s []byte, shares bool) string {
	step, flag := r.IntN(9), r.IntN(2) == 0
	if l.Len() == 0 {
		step = 0
	}
	at := r.IntN(max(l.Len(), 1))
	switch {
	case step < 3 && shares:
		l.PushImmutable(s, flag)
	case step < 3:
		l.Push(s, flag)
	case step == 3 && shares:
		l.InsertImmutable(l.Seek(at), s, flag)
	case step == 3 && flag:
		l.InsertAfter(l.Seek(at), s)
	case step == 3:
		l.InsertBefore(l.Seek(at), s)
	case step == 4 && flag && shares:
		l.SetImmutable(l.Seek(at), s)
	case step == 4:
		l.Set(l.Seek(at), s)
	case step == 5:
		return string(l.Pop(flag).Append(nil))
	case step == 6:
		return fmt.Sprint(l.RemoveEqual(s, int64(r.IntN(5)-2), func(int) {}))
	case step == 7:
		l.RemoveRange(at, min(l.Len()-at, 2))
	default:
		p, found := l.First(s, func(int) {})
		return fmt.Sprint(found, p.block) + string(l.Get(l.Seek(at)).Append(nil))
	}
	return ""
}

func TestSharedElementsGiveTheSameList(t *testing.T) {
	values := sharedTestValues(t)
	for _, fill := range []int{-2, -5, 3} {
		copied, shared := newList(listLimitsOf(fill)), newList(listLimitsOf(fill))
		frozen, frozenState := shared.Clone(), encodeObject(nil, shared)
		for i := range tier.Sample[uint64](150, 400) {
			s := values[rand.New(rand.NewPCG(i, 1)).IntN(len(values))]
			want := changeList(rand.New(rand.NewPCG(i, uint64(fill))), copied, s, false)
			got := changeList(rand.New(rand.NewPCG(i, uint64(fill))), shared, s, true)
			if got != want || shared.Bytes() != copied.Bytes() || shared.Len() != copied.Len() {
				t.Fatalf("fill %d, step %d: %.20q and %d bytes, want %.20q and %d", fill, i, got, shared.Bytes(), want,
					copied.Bytes())
			}
			if i%10 > 0 {
				continue
			}
			if !bytes.Equal(encodeObject(nil, frozen), frozenState) {
				t.Fatalf("fill %d, step %d: a clone has changed", fill, i)
			}
			frozen, frozenState = shared.Clone(), encodeObject(nil, copied)
			if !slices.Equal(listStrings(shared), listStrings(copied)) {
				t.Fatalf("fill %d, step %d: the elements differ", fill, i)
			}
		}
	}
}

func TestSharedValuesGiveTheSameStream(t *testing.T) {
	values := sharedTestValues(t)
	entries := func(s *Stream) (all []modelEntry) {
		s.Descend(StreamID{}, StreamIDMax, func(e StreamEntry) bool {
			all = append(all, entryText(e))
			return true
		})
		return all
	}
	for _, limits := range []Limits{{StreamNodeMaxBytes: 4096}, {StreamNodeMaxBytes: 200_000}, {}} {
		r, copied, shared := rand.New(rand.NewPCG(1, 2)), NewStream(), NewStream()
		pick := func() []byte { return values[r.IntN(len(values))] }
		var frozen, frozenCopy *Stream
		for i := range uint64(40) {
			id, pairs := StreamID{Ms: i + 1}, [][]byte{values[r.IntN(2)], pick(), values[2], pick()}
			copied.Append(id, pairs, &limits)
			shared.AppendImmutable(id, pairs, &limits, func(v []byte) []byte { return v })
			id.Ms = r.Uint64N(3*i + 1)
			if copied.Remove(id) != shared.Remove(id) ||
				copied.Bytes() != shared.Bytes() || copied.StepsToFind(id) != shared.StepsToFind(id) {
				t.Fatalf("%+v, step %d: the result, the size or a price differs", limits, i)
			}
			if i == 20 {
				frozen, frozenCopy = shared.Clone().(*Stream), copied.Clone().(*Stream)
			}
		}
		for _, pair := range [][2]*Stream{{shared, copied}, {frozen, frozenCopy}} {
			got, want := pair[0], pair[1]
			if !bytes.Equal(encodeObject(nil, got), encodeObject(nil, want)) ||
				!bytes.Equal(RDBMeter{}.AppendStream(nil, got), RDBMeter{}.AppendStream(nil, want)) ||
				!reflect.DeepEqual(entries(got), entries(want)) {
				t.Errorf("%+v: the snapshots, the payloads or the entries differ", limits)
			}
		}
	}
}
