package exactmath

import (
	"math"
	"math/big"
)

// This file has reference implementations with 1400 bits of precision. They sum series without tables, which is slow
// but easy to verify.

const referenceBits = 1400

func bigOf(x float64) *big.Float { return new(big.Float).SetPrec(referenceBits).SetFloat64(x) }

func bigAdd(a, b *big.Float) *big.Float { return bigOf(0).Add(a, b) }
func bigSub(a, b *big.Float) *big.Float { return bigOf(0).Sub(a, b) }
func bigMul(a, b *big.Float) *big.Float { return bigOf(0).Mul(a, b) }
func bigDiv(a, b *big.Float) *big.Float { return bigOf(0).Quo(a, b) }

// bigSeries sums a series until its terms become negligible. next returns the ratio of term i to term i-1.
func bigSeries(term *big.Float, next func(i int) *big.Float) *big.Float {
	total := bigOf(0)
	for i := 1; term.Sign() != 0; i++ {
		total = bigAdd(total, term)
		if total.MantExp(nil)-term.MantExp(nil) > 250 {
			break
		}
		term = bigMul(term, next(i))
	}
	return total
}

// bigArctan returns the arctangent of x by its Taylor series, which converges quickly only for a small x.
func bigArctan(x *big.Float) *big.Float {
	minusSquare := bigMul(x, x)
	minusSquare.Neg(minusSquare)
	return bigSeries(x, func(i int) *big.Float {
		return bigMul(minusSquare, bigDiv(bigOf(float64(2*i-1)), bigOf(float64(2*i+1))))
	})
}

// bigPi is pi at full precision, computed by Machin's formula: 16 arctan(1/5) - 4 arctan(1/239).
var bigPi = func() *big.Float {
	whole := func(n float64) *big.Float {
		x := bigDiv(bigOf(1), bigOf(n))
		square := bigMul(x, x)
		total, sign := bigOf(0), 1.0
		for i := 1; x.MantExp(nil) > -referenceBits; i += 2 {
			total = bigAdd(total, bigDiv(x, bigOf(sign*float64(i))))
			x, sign = bigMul(x, square), -sign
		}
		return total
	}
	return bigSub(bigMul(bigOf(16), whole(5)), bigMul(bigOf(4), whole(239)))
}()

func bigExp(x *big.Float) *big.Float {
	const halvings = 20
	small := bigOf(0).SetMantExp(x, -halvings)
	e := bigSeries(bigOf(1), func(i int) *big.Float { return bigDiv(small, bigOf(float64(i))) })
	for range halvings {
		e = bigMul(e, e)
	}
	return e
}

// bigLog solves e^y = x by Halley's method. The first estimate has 50 correct bits, and each iteration triples that
// number.
func bigLog(x *big.Float) *big.Float {
	m := bigOf(0)
	k := x.MantExp(m)
	near, _ := m.Float64()
	y := bigOf(math.Log(near))
	for range 2 {
		e := bigExp(y)
		y = bigAdd(y, bigMul(bigOf(2), bigDiv(bigSub(m, e), bigAdd(m, e))))
	}
	if k == 0 {
		return y
	}
	return bigAdd(y, bigMul(bigOf(float64(k)), bigLog2()))
}

func bigLog2() *big.Float { // ln 2 = 2 artanh(1/3)
	return bigSeries(bigDiv(bigOf(2), bigOf(3)), func(i int) *big.Float {
		return bigDiv(bigOf(float64(2*i-1)), bigOf(float64(9*(2*i+1))))
	})
}

func bigSinCos(x *big.Float) (sin, cos *big.Float) {
	circle := bigMul(bigOf(2), bigPi)
	turns, _ := bigDiv(x, circle).Int(nil)
	x = bigSub(x, bigMul(bigOf(0).SetInt(turns), circle))
	minusSquare := bigMul(x, x)
	minusSquare.Neg(minusSquare)
	series := func(first *big.Float, n int) *big.Float {
		return bigSeries(first, func(i int) *big.Float {
			return bigDiv(minusSquare, bigOf(float64((2*i+n)*(2*i+n-1))))
		})
	}
	return series(x, 1), series(bigOf(1), 0)
}

// bigAngle returns atan2(y, x). It rotates the point (x, y) back by a float64 estimate, and adds the remaining small
// angle.
func bigAngle(y, x *big.Float) *big.Float {
	scale := max(y.MantExp(nil), x.MantExp(nil))
	a, _ := bigOf(0).SetMantExp(y, -scale).Float64()
	b, _ := bigOf(0).SetMantExp(x, -scale).Float64()
	near := bigOf(math.Atan2(a, b))
	sin, cos := bigSinCos(near)
	rest := bigDiv(bigSub(bigMul(y, cos), bigMul(x, sin)), bigAdd(bigMul(x, cos), bigMul(y, sin)))
	return bigAdd(near, bigArctan(rest))
}

func bigLeg(x *big.Float) *big.Float {
	return bigOf(0).Sqrt(bigMul(bigAdd(bigOf(1), x), bigSub(bigOf(1), x)))
}
