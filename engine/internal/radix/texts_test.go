package radix

import (
	"bytes"
	"cmp"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
)

func TestTextOrderEqualsStableSort(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	edges := []float64{math.Inf(-1), -1e300, -1, -5e-324, math.Copysign(0, -1), 0, 5e-324, 1, 1 << 53, math.Inf(1)}
	draws := []func() float64{
		func() float64 { return 0 },
		func() float64 { return edges[r.IntN(len(edges))] },
		func() float64 { return float64(r.IntN(1000)) },
		r.NormFloat64,
	}
	for _, n := range []int{0, 1, 2, 3, insertionMax, insertionMax + 1, 300, chunk + 1} {
		for round := range 4 * len(draws) {
			numbers, texts, keys, want := make([]float64, n), make([][]byte, n), make([]Key, n), make([]int, n)
			for i := range n {
				numbers[i], texts[i] = draws[round/4](), randomText(r, round%4 < 2)
				keys[i], want[i] = Key{FloatBits(numbers[i]), i}, i
			}
			o := TextOrder{Text: func(at int) []byte { return texts[at] }, Descending: round%2 == 1,
				CountSteps: func(int) {}}
			o.Sort(keys, make([]Key, n))
			slices.SortStableFunc(want, func(a, b int) int {
				if o.Descending {
					a, b = b, a
				}
				return cmp.Or(cmp.Compare(numbers[a], numbers[b]), bytes.Compare(texts[a], texts[b]),
					min(cap(texts[a]), 1)-min(cap(texts[b]), 1))
			})
			if !slices.EqualFunc(keys, want, func(k Key, at int) bool { return k.At == at }) {
				t.Fatalf("%d items, round %d: the order differs from that of a stable sort", n, round)
			}
		}
	}
}

// randomText returns nil or a non-nil, possibly empty, random text. Texts often share a prefix or end with zero bytes.
func randomText(r *rand.Rand, long bool) []byte {
	if r.IntN(10) == 0 {
		return nil
	}
	text := make([]byte, 0, 1)
	if long {
		text = bytes.Repeat([]byte("p"), []int{6, 15, prefixMax - 1, prefixMax + 8}[r.IntN(4)])
	}
	for range r.IntN(5) {
		text = append(text, "\x00a\xff"[r.IntN(3)])
	}
	return text
}
