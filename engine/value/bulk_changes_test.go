package value

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"github.com/laurocaetano/foxtail/engine/keyspace"
)

func TestFillBackEqualsPushBack(t *testing.T) {
	r, kinds := rand.New(rand.NewPCG(1, 2)), manyNames(20)
	for _, fill := range []int{-1, -2, 1, 7, 5000} {
		got, want := newList(listLimitsOf(fill)), newList(listLimitsOf(fill))
		var values [][]byte
		for range 5000 {
			values = append(values, kinds[r.IntN(len(kinds))])
		}
		values[1000], values[2000] = make([]byte, 300), make([]byte, sharedMin)
		for _, v := range values {
			want.PushImmutable(v, false)
		}
		for len(values) > 0 {
			if values = values[got.FillBack(values):]; len(values) > 0 {
				got.PushImmutable(values[0], false)
				values = values[1:]
			}
		}
		if got.count != want.count || got.bytes != want.bytes ||
			!slices.EqualFunc(got.blocks(), want.blocks(), func(a, b *listBlock) bool {
				return a.n == b.n && bytes.Equal(a.buf[a.head:], b.buf[b.head:])
			}) {
			t.Errorf("the blocks differ with the limit %d", fill)
		}
	}
}

func TestEachInEqualsLookups(t *testing.T) {
	r, config := rand.New(rand.NewPCG(1, 2)), &Config{Limits: DefaultLimits()}
	newSet := func(prefix string, n int) Set {
		s := (&Workspace{Config: config}).Set(keyspace.Record{}, false, nil)
		for range n {
			s.Add([]byte(prefix + strconv.Itoa(r.IntN(2*n))))
		}
		return s
	}
	for round := range 120 {
		prefix, n := []string{"", "m"}[round%2], []int{0, 5, 100, 900}[round/2%4]
		s, others := newSet(prefix, n), make([]Set, round%3)
		for i := range others {
			others[i] = newSet(prefix, []int{n, n, 300}[r.IntN(3)])
		}
		for _, in := range []bool{false, true} {
			var got, want []string
			s.Each(func(m Element) bool {
				if !slices.ContainsFunc(others, func(o Set) bool { return o.Has(m, new([]byte)) != in }) {
					want = append(want, string(m.Append(nil)))
				}
				return len(want) < 200
			})
			steps := 0
			more := s.EachIn(others, in, func(n int) { steps += n }, func(m Element) bool {
				got = append(got, string(m.Append(nil)))
				return len(got) < 200
			})
			if !slices.Equal(got, want) || more != (len(want) < 200) || steps < len(want) {
				t.Fatalf("round %d: %v after %d steps, want %v", round, got, steps, want)
			}
		}
	}
}
