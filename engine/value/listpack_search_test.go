package value

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"github.com/laurocaetano/foxtail/engine/internal/intset"
	"github.com/laurocaetano/foxtail/engine/keyspace"
)

func manyNames(n int) [][]byte {
	all := slices.DeleteFunc(edgeElements(), func(s []byte) bool { return len(s) > 64 })
	for i := range n {
		all = append(all, []byte("name:"+strconv.Itoa(i)))
	}
	return all
}

// A hash or set remembers where its last search ended. The reference copies forget that before each step, so they
// always scan from the first element.
func TestRepeatedSearchesEqualScans(t *testing.T) {
	r, names, config := rand.New(rand.NewPCG(1, 2)), manyNames(150), &Config{Limits: DefaultLimits()}
	config.Limits.SetMaxListpackEntries = 512
	newHash := func() Hash { return (&Workspace{Config: config}).Hash(keyspace.Record{}, false, nil) }
	newSet := func() Set { return (&Workspace{Config: config}).Set(keyspace.Record{}, false, nil) }
	h, plainHash, s, plainSet, indexed := newHash(), newHash(), newSet(), newSet(), 0
	for i := range 20000 {
		plainHash.search, plainSet.search, plainSet.near = packSearch{}, packSearch{}, 0
		name, value, same := names[r.IntN(len(names))], []byte("v"), false
		switch n := r.IntN(100); {
		case n < 2:
			same = h.Delete(name) == plainHash.Delete(name) && s.Remove(name) == plainSet.Remove(name)
		case n < 10:
			if n < 4 {
				value = names[r.IntN(len(names))]
			}
			same = h.Set(name, value) == plainHash.Set(name, value) && s.Add(name) == plainSet.Add(name)
		default:
			got, has := h.Get(name)
			want, wantHas := plainHash.Get(name)
			same = has == wantHas && wanted(want).is(got) &&
				s.Has(Element{Str: name}, nil) == plainSet.Has(Element{Str: name}, nil)
		}
		if !same || !bytes.Equal(h.pack, plainHash.pack) || !bytes.Equal(s.blob, plainSet.blob) {
			t.Fatalf("step %d with %q differs from a scan", i, name)
		}
		if h.search.index != nil && s.search.index != nil {
			indexed++
		}
	}
	if indexed == 0 {
		t.Error("no search has used an index")
	}
}

func TestAddNewEqualsAdd(t *testing.T) {
	r, config := rand.New(rand.NewPCG(1, 2)), &Config{Limits: DefaultLimits()}
	for _, numbers := range []int{0, 1, 127, 128, 512, 513} {
		for _, texts := range []int{0, 1, 128, 129} {
			got := (&Workspace{Config: config}).Set(keyspace.Record{}, false, nil)
			want := (&Workspace{Config: config}).Set(keyspace.Record{}, false, nil)
			for i, n := range r.Perm(numbers + texts) {
				m := Element{Num: int64(n) << 8, IsInt: true}
				if i >= numbers {
					m = Element{Str: m.Append([]byte("m"))}
				}
				got.AddNew(m)
				want.Add(m.Append(nil))
			}
			if got.kind != want.kind || got.Len() != numbers+texts || !bytes.Equal(got.blob, want.blob) {
				t.Errorf("%d numbers and %d texts give another set", numbers, texts)
			}
		}
	}
}

func TestIntsetFindEqualsBinarySearch(t *testing.T) {
	p, all := intset.New(nil), []int64(nil)
	for n := range int64(20) {
		for v := int64(-22); v < 22; v++ {
			want, wantFound := slices.BinarySearch(all, v)
			for near := range len(all) + 3 {
				if i, found := intset.FindNear(p, v, near); i != want || found != wantFound {
					t.Fatalf("%d near place %d of %v: %d, %v", v, near, all, i, found)
				}
			}
		}
		all = append(all, 2*n-20)
		p, _ = intset.Add(p, 2*n-20)
	}
}

func TestListSearchEqualsDecoding(t *testing.T) {
	r, l := rand.New(rand.NewPCG(1, 2)), newList(listLimitsOf(7))
	kinds := append(edgeElements(), bytes.Repeat([]byte("s"), sharedMin))
	var all [][]byte
	for i := range 300 {
		all = append(all, kinds[i*7%len(kinds)])
		l.PushImmutable(all[i], false)
	}
	for _, backward := range []bool{false, true} {
		for _, s := range kinds {
			limit, last := min(1+r.IntN(400), len(all)), 0
			var got, want []int
			l.Search(s, backward, limit, func(compared int, isEqual bool) bool {
				last = compared
				if isEqual {
					got = append(got, compared-1)
				}
				return true
			})
			for i, e := range all[:limit] {
				if bytes.Equal(e, s) {
					want = append(want, i)
				}
			}
			if !slices.Equal(got, want) || last != limit {
				t.Fatalf("%.20q: %v among %d elements, want %v among %d", s, got, last, want, limit)
			}
		}
		slices.Reverse(all)
	}
}
