package aggregate

import (
	"math"
	"math/big"
	"math/rand/v2"
	"testing"
)

func sumsOf(numbers ...float64) (sum, squares *exactSum) {
	m := &meter{work: func(int) error { return nil }}
	sum, squares = new(exactSum), new(exactSum)
	for _, n := range numbers {
		sum.add(m, n)
		squares.addSquare(m, n)
		state := sum.append(nil)
		*sum = exactSum{}
		sum.read(&reader{Rest: state})
	}
	return sum, squares
}

func TestSumIsRoundedOnce(t *testing.T) {
	rnd := rand.New(rand.NewPCG(1, 2))
	for range 300 {
		numbers, exact := make([]float64, 1+rnd.IntN(20)), new(big.Rat)
		least, spread := rnd.IntN(2090)-1074, 1+rnd.IntN(120)
		for i := range numbers {
			numbers[i] = math.Ldexp(rnd.Float64()-0.5, min(least+rnd.IntN(spread), 1024))
			exact.Add(exact, new(big.Rat).SetFloat64(numbers[i]))
		}
		want, _ := exact.Float64()
		if sum, _ := sumsOf(numbers...); sum.rounded() != want {
			t.Fatalf("the sum of %v is %v, want %v", numbers, sum.rounded(), want)
		}
	}
	const most = math.MaxFloat64
	if sum, _ := sumsOf(most, most, 5e-324, -most, -most); sum.rounded() != 5e-324 {
		t.Errorf("got %v after an overflow in between", sum.rounded())
	}
	if sum, _ := sumsOf(math.Inf(1), 1, math.Inf(-1)); !math.IsNaN(sum.rounded()) {
		t.Errorf("the sum of both infinities is %v", sum.rounded())
	}
}

func TestStandardDeviationIsNumericallyStable(t *testing.T) {
	if sum, squares := sumsOf(1e15+1, 1e15+3, 1e15+5); deviation(3, sum, squares) != 2 {
		t.Errorf("got %v, want 2", deviation(3, sum, squares))
	}
}
