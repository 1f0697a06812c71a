package exactmath

import "math"

// pair is a double-double number with about 106 bits of precision. Its value is hi + lo, and hi is the float64 nearest
// to that value.
type pair struct{ hi, lo float64 }

// sum returns a + b exactly.
func sum(a, b float64) pair {
	s := a + b
	t := s - a
	return pair{s, (a - (s - t)) + (b - t)}
}

// sumOrdered returns a + b exactly, with fewer operations than sum. It requires |a| >= |b| or a = 0.
func sumOrdered(a, b float64) pair {
	s := a + b
	return pair{s, b - (s - a)}
}

// product returns a * b exactly, unless it underflows.
func product(a, b float64) pair {
	p := float64(a * b)
	return pair{p, math.FMA(a, b, -p)}
}

func (a pair) add(b pair) pair {
	s := sum(a.hi, b.hi)
	return sumOrdered(s.hi, s.lo+(a.lo+b.lo))
}

func (a pair) neg() pair { return pair{-a.hi, -a.lo} }

func (a pair) mul(b pair) pair {
	p := product(a.hi, b.hi)
	return sumOrdered(p.hi, p.lo+(float64(a.hi*b.lo)+float64(a.lo*b.hi)))
}

// scale multiplies by f, which must be a power of two.
func (a pair) scale(f float64) pair { return pair{float64(a.hi * f), float64(a.lo * f)} }

func (a pair) div(b pair) pair {
	q := a.hi / b.hi
	p := product(q, b.hi)
	rest := (a.hi - p.hi) - p.lo + (a.lo - float64(q*b.lo))
	return sumOrdered(q, rest/b.hi)
}

func (a pair) sqrt() pair {
	if a.hi == 0 {
		return a
	}
	s := math.Sqrt(a.hi)
	p := product(s, s)
	return sumOrdered(s, ((a.hi-p.hi)-p.lo+a.lo)/(2*s))
}

// ldexp returns a * 2^exp, rounded once, for |a| between 2^-200 and 2^200.
func (a pair) ldexp(exp int) float64 {
	const lowest = -1074                                   // exponent of the smallest number
	unit := math.Ldexp(1, min(max(lowest-exp, -900), 900)) // becomes the smallest number
	if least := float64(unit * (1 << 52)); math.Abs(a.hi) < least {
		// The result is subnormal. The last bit of the variable least has the value unit, so adding and subtracting it
		// rounds the number to subnormal precision.
		least = math.Copysign(least, a.hi)
		s := sum(least, a.hi)
		a.hi = math.Copysign((s.hi+(s.lo+a.lo))-least, a.hi)
	}
	return math.Ldexp(a.hi, exp)
}
