package radix

import (
	"cmp"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
)

func TestEqualsStableSort(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	kinds := []func() float64{
		r.NormFloat64,
		func() float64 { return float64(r.IntN(5)) },
		func() float64 { return math.Float64frombits(r.Uint64()) },
		func() float64 { return math.Float64frombits(r.Uint64() >> r.IntN(64)) },
		func() float64 { return []float64{0, math.Copysign(0, -1), math.Inf(1), math.Inf(-1)}[r.IntN(4)] },
	}
	for kind, draw := range kinds {
		for _, n := range []int{0, 1, 2, insertionMax, insertionMax + 1, 100, chunk, 5000} {
			values, got := make([]float64, n), make([]int, n)
			for i := range values {
				values[i], got[i] = draw(), i
			}
			want, steps := slices.Clone(got), 0
			slices.SortStableFunc(want, func(a, b int) int { return cmp.Compare(values[a], values[b]) })
			did := func(n int) { steps += n }
			Arrange(got, Keys(n, func(i int) uint64 { return FloatBits(values[i]) }, did), did)
			if !slices.Equal(got, want) || steps < n {
				t.Fatalf("kind %d, %d items: wrong order, or only %d steps", kind, n, steps)
			}
		}
	}
}
