package exactmath

import "math"

// Int64 truncates f as a C cast to int64 does on x86-64: NaN and out-of-range values become math.MinInt64. Go's own
// conversion of such values depends on the processor.
func Int64(f float64) int64 {
	if f >= -(1<<63) && f < 1<<63 {
		return int64(f)
	}
	return math.MinInt64
}

// Uint64 truncates as a C cast to an unsigned 64-bit integer does on x86-64.
func Uint64(f float64) uint64 {
	if f >= 1<<63 {
		return uint64(Int64(f-(1<<63))) ^ 1<<63
	}
	return uint64(Int64(f))
}

func isOdd(x float64) bool { return math.Abs(math.Mod(x, 2)) == 1 }

func isFinite(x float64) bool { return math.Abs(x) <= math.MaxFloat64 }

// Exp returns e^x.
func Exp(x float64) float64 {
	switch {
	case math.IsNaN(x):
		return x
	case x > 710:
		return math.Inf(1)
	case x < -746:
		return 0
	}
	p, k := exp(pair{x, 0})
	return p.ldexp(k)
}

// Log returns the natural logarithm.
func Log(x float64) float64 { return logarithm(x, one) }

// Log10 returns the decimal logarithm.
func Log10(x float64) float64 { return logarithm(x, log10e) }

func logarithm(x float64, factor pair) float64 {
	switch {
	case math.IsNaN(x) || math.IsInf(x, 1):
		return x
	case x < 0:
		return math.NaN()
	case x == 0:
		return math.Inf(-1)
	}
	return log(x).mul(factor).hi
}

// Pow returns x^y.
func Pow(x, y float64) float64 {
	switch {
	case x == 1 || y == 0:
		return 1
	case y == 2:
		return x * x
	case math.IsNaN(x) || math.IsNaN(y):
		return math.NaN()
	case x == -1 && math.IsInf(y, 0):
		return 1
	case x < 0 && !math.IsInf(x, 0) && y != math.Trunc(y):
		return math.NaN()
	}

	sign, size := 1.0, math.Abs(x)
	if math.Signbit(x) && isOdd(y) {
		sign = -1
	}

	switch {
	case size == 0 || math.IsInf(x, 0) || math.IsInf(y, 0):
		if (size < 1) == (y < 0) {
			return math.Inf(int(sign))
		}
		return math.Copysign(0, sign)
	case y == math.Trunc(y) && y > 0 && y <= 64:
		return sign * power(size, int(y))
	}

	// The size of the result is exp(y * log|x|), which overflows above exp(710) and rounds to 0 below exp(-746).
	l := log(size)
	switch e := l.hi * y; {
	case e > 710:
		return math.Inf(int(sign))
	case e < -746:
		return math.Copysign(0, sign)
	}

	p, k := exp(l.mul(pair{y, 0}))
	return sign * p.ldexp(k)
}

// power returns x^n by repeated squaring. Unlike exp and log, multiplication keeps a result that lies exactly halfway
// between two floats exact, so that the result rounds to even.
func power(x float64, n int) float64 {
	m, k := math.Frexp(x)
	p := one
	square := pair{m, 0}
	exponent := k * n
	for ; n > 0; n >>= 1 {
		if n&1 == 1 {
			p = p.mul(square)
		}
		square = square.mul(square)
	}
	return p.ldexp(exponent)
}

// Sin returns the sine of an angle in radians.
func Sin(x float64) float64 {
	if x == 0 {
		return x // also -0
	}
	if !isFinite(x) {
		return math.NaN()
	}
	i, d := arc(x)
	return sine(i, d).hi
}

// Cos returns the cosine of an angle in radians.
func Cos(x float64) float64 {
	if !isFinite(x) {
		return math.NaN()
	}
	i, d := arc(x)
	return sine(i+arcs/4, d).hi
}

// Tan returns the tangent of an angle in radians.
func Tan(x float64) float64 {
	if x == 0 {
		return x
	}
	if !isFinite(x) {
		return math.NaN()
	}
	i, d := arc(x)
	return sine(i, d).div(sine(i+arcs/4, d)).hi
}

// Atan returns the angle, between -pi/2 and pi/2, whose tangent is x.
func Atan(x float64) float64 { return Atan2(x, 1) }

// Asin returns the angle, between -pi/2 and pi/2, whose sine is x.
func Asin(x float64) float64 {
	if !(math.Abs(x) <= 1) {
		return math.NaN()
	}
	if math.Abs(x) < 1e-9 {
		return x
	}
	return math.Copysign(angle(pair{math.Abs(x), 0}, leg(x)).hi, x)
}

// Acos returns the angle, between 0 and pi, whose cosine is x.
func Acos(x float64) float64 {
	if !(math.Abs(x) <= 1) {
		return math.NaN()
	}
	return angle(leg(x), pair{x, 0}).hi
}

// leg returns sqrt(1 - x^2), the second leg of a right triangle with hypotenuse 1 and first leg x.
func leg(x float64) pair { return sum(1, x).mul(sum(1, -x)).sqrt() }

// Atan2 returns the angle, between -pi and pi, between the x axis and the point (x, y).
func Atan2(y, x float64) float64 {
	if math.IsNaN(x) || math.IsNaN(y) {
		return math.NaN()
	}
	if math.IsInf(x, 0) || math.IsInf(y, 0) { // a finite coordinate counts as zero next to an infinite one
		x, y = infinityToOne(x), infinityToOne(y)
	}
	if y == 0 {
		if math.Signbit(x) {
			return math.Copysign(math.Pi, y)
		}
		return y
	}

	// m-n is about log2|y/x|. At an extreme ratio, the angle rounds to that of an axis, or to y/x itself.
	a, m := math.Frexp(math.Abs(y))
	b, n := math.Frexp(x)
	switch {
	case x == 0 || m-n > 100:
		return math.Copysign(math.Pi/2, y)
	case m-n < -100 && x < 0:
		return math.Copysign(math.Pi, y)
	case m-n < -100:
		return y / x
	}
	return math.Copysign(angle(pair{math.Ldexp(a, m-n), 0}, pair{b, 0}).hi, y)
}

func infinityToOne(x float64) float64 {
	if math.IsInf(x, 0) {
		return math.Copysign(1, x)
	}
	return math.Copysign(0, x)
}

// hyperbolic returns e^x and e^-x, both multiplied by 2^-k, and the exponent k.
func hyperbolic(x float64) (grows, shrinks pair, k int) {
	p, k := exp(pair{x, 0})
	return p, one.div(p).scale(math.Ldexp(1, max(-2*k, -300))), k
}

// Sinh returns the hyperbolic sine.
func Sinh(x float64) float64 {
	size := math.Abs(x)
	switch {
	case x == 0 || !isFinite(x):
		return x
	case size > 711:
		return math.Copysign(math.Inf(1), x)
	case size < 0.5:
		z := product(x, x)
		return pair{x, 0}.mul(taylor(z, 1, 2)).hi
	}
	grows, shrinks, k := hyperbolic(size)
	return math.Copysign(grows.add(shrinks.neg()).ldexp(k-1), x)
}

// Cosh returns the hyperbolic cosine.
func Cosh(x float64) float64 {
	size := math.Abs(x)
	switch {
	case math.IsNaN(x):
		return x
	case size > 711:
		return math.Inf(1)
	}
	grows, shrinks, k := hyperbolic(size)
	return grows.add(shrinks).ldexp(k - 1)
}

// Tanh returns the hyperbolic tangent.
func Tanh(x float64) float64 {
	size := math.Abs(x)
	switch {
	case x == 0 || math.IsNaN(x):
		return x
	case size > 20:
		return math.Copysign(1, x)
	case size < 0.5:
		z := product(x, x)
		return pair{x, 0}.mul(taylor(z, 1, 2)).div(taylor(z, 0, 2)).hi
	}
	grows, shrinks, _ := hyperbolic(size)
	return math.Copysign(grows.add(shrinks.neg()).div(grows.add(shrinks)).hi, x)
}
