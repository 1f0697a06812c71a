package core

import "testing"

// A tally states a price whenever unpaid reaches PriceMin, so equal remainders mean equal prices.
func TestAddRepeatedlyEqualsSingleAdds(t *testing.T) {
	c := &Call{e: New(Options{})}
	for _, steps := range []int{1, 3, PriceMin - 1, PriceMin, PriceMin + 1} {
		got, want := NewTally(c), NewTally(c)
		for _, n := range []int{0, 1, 340, 1, 682, PriceMin, 3*PriceMin + 1} {
			got.AddRepeatedly(steps, n)
			for range n {
				want.Add(steps)
			}
			if got != want {
				t.Fatalf("%d times %d steps: %+v, want %+v", n, steps, got, want)
			}
		}
	}
}
