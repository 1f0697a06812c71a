package expression

import (
	"math"
	"math/rand/v2"
	"testing"
)

func TestRemainderIsMod(t *testing.T) {
	rnd := rand.New(rand.NewPCG(1, 2))
	numbers := []float64{0, 1, 2.5, 7, 1 << 63, 5e-324, 3e-310, 3e-308, math.MaxFloat64, math.Inf(1), math.NaN()}
	for range 60 {
		numbers = append(numbers, math.Float64frombits(rnd.Uint64()))
	}
	for _, n := range numbers {
		numbers = append(numbers, -n)
	}
	for _, a := range numbers {
		for _, b := range numbers {
			if got, want := remainder(a, b), math.Mod(a, b); math.Float64bits(got) != math.Float64bits(want) {
				t.Errorf("%v %% %v is %v, not %v", a, b, got, want)
			}
		}
	}
}
