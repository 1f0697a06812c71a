package core

import "testing"

// A tally states a price whenever unpaid reaches priceMin, so equal remainders mean equal prices.
func TestAddRepeatedlyEqualsSingleAdds(t *testing.T) {
	c := &Call{e: New(Options{})}
	for _, steps := range []int{1, 3, priceMin - 1, priceMin, priceMin + 1} {
		got, want := newTally(c), newTally(c)
		for _, n := range []int{0, 1, 340, 1, 682, priceMin, 3*priceMin + 1} {
			got.addRepeatedly(steps, n)
			for range n {
				want.add(steps)
			}
			if got != want {
				t.Fatalf("%d times %d steps: %+v, want %+v", n, steps, got, want)
			}
		}
	}
}
