package exactmath

import (
	"math"
	"math/bits"
)

// These constants have double-double precision: the second term is the rounding error of the first.
var (
	pi     = pair{math.Pi, math.Pi - 0x1.921fb54442d18p+1}
	ln2    = pair{math.Ln2, math.Ln2 - 0x1.62e42fefa39efp-1}
	log10e = pair{math.Log10E, math.Log10E - 0x1.bcb7b1526e50ep-2}
	third  = pair{1.0 / 3, 1.0/3 - 0x1.5555555555555p-2}
	sixth  = third.scale(0.5)
	one    = pair{1, 0}
)

const (
	roots = 64  // number of steps from 1 to 2 in rootTable
	arcs  = 256 // number of steps of a circle in sinTable
)

var (
	inverseFactorials = makeInverseFactorials()
	rootTable         = makeRootTable() // 2^(i/roots)
	sinTable          = makeSinTable()  // sin(i * 2 pi / arcs)
)

func makeInverseFactorials() (t [36]pair) {
	t[0] = one
	for i := 1; i < len(t); i++ {
		t[i] = t[i-1].div(pair{float64(i), 0})
	}
	return t
}

// taylor returns the sum of z^i / (first + i*step)! for all i >= 0, for |z| < 3.
func taylor(z pair, first, step int) pair {
	last := len(inverseFactorials) - 1
	i := last - (last-first)%step
	s := inverseFactorials[i]
	for i -= step; i >= 0; i -= step {
		s = s.mul(z).add(inverseFactorials[i])
	}
	return s
}

func makeRootTable() (t [roots]pair) {
	for i := range t {
		t[i] = taylor(ln2.mul(pair{float64(i) / roots, 0}), 0, 1)
	}
	return t
}

func makeSinTable() (t [arcs]pair) {
	for i := 1; i <= arcs/4; i++ {
		x := pi.mul(pair{float64(i) * 2 / arcs, 0})
		s := x.mul(taylor(x.mul(x).neg(), 1, 2))
		t[i], t[arcs/2-i], t[arcs/2+i], t[arcs-i] = s, s, s.neg(), s.neg()
	}
	return t
}

// exp returns e^x as p * 2^k, for |x| < 2000.
func exp(x pair) (p pair, k int) {
	n := math.Floor(float64(x.hi*(roots/math.Ln2)) + 0.5)
	r := x.add(ln2.mul(pair{-n / roots, 0})) // |r| < 0.0055
	// e^r - 1 = r + r^2 (1/2 + r/6 + r^2/24 + ...)
	h := r.hi
	tail := float64(h * (1.0/6 + float64(h*(1.0/24+float64(h*(1.0/120+float64(h*(1.0/720+float64(h/5040)))))))))
	e := r.add(r.mul(r).mul(sumOrdered(0.5, tail)))
	i := int(n)
	t := rootTable[i&(roots-1)]
	return t.add(t.mul(e)), i >> 6
}

// log returns the natural logarithm of a positive x.
func log(x float64) pair {
	m, k := math.Frexp(x)
	m, k = 2*m, k-1 // 1 <= m < 2
	// A parabola finds the table's entry next to m, and exactly 1 for the numbers close to 1 or 2.
	i := int(float64(roots*(float64(float64(2-m/3)*m)-5.0/3)) + 0.5)
	var r pair // m / 2^(i/roots)
	switch i {
	case 0:
		r = pair{m, 0}
	case roots:
		r = pair{m / 2, 0}
	default:
		r = rootTable[roots-i].mul(pair{m / 2, 0})
	}
	// log r = 2 artanh((r - 1) / (r + 1))
	l := arctan(pair{r.hi - 1, 0}.add(pair{r.lo, 0}).div(r.add(one)), 1).scale(2)
	return ln2.mul(pair{float64(k*roots+i) / roots, 0}).add(l)
}

// arctan returns artanh x if sign is 1, and arctan x if it is -1, for |x| < 1/60.
func arctan(x pair, sign float64) pair {
	z := x.mul(x).scale(sign)
	h := z.hi
	tail := float64(h * (1.0/5 + float64(h*(1.0/7+float64(h*(1.0/9+float64(h*(1.0/11+float64(h/13)))))))))
	return x.add(x.mul(z.mul(sumOrdered(third.hi, third.lo+tail))))
}

// inverseCircle has the binary digits of 1/(2 pi), after 64 zeros.
var inverseCircle = [...]uint64{
	0,
	0x28be60db9391054a, 0x7f09d5f47d4d3770, 0x36d8a5664f10e410, 0x7f9458eaf7aef158,
	0x6dc91b8e909374b8, 0x01924bba82746487, 0x3f877ac72c4a69cf, 0xba208d7d4baed121,
	0x3a671c09ad17df90, 0x4e64758e60d4ce7d, 0x272117e2ef7e4a0e, 0xc7fe25fff7816603,
	0xfbcbc462d6829b47, 0xdb4d9fb3c9f2c26d, 0xd3d18fd9a797fa8b, 0x5d49eeb1faf97c5e,
	0xcf41ce7de294a4ba, 0x9afed7ec47e35742, 0x1580cc11bf1edaea, 0xfc33ef0826bd0d87,
}

// arc reduces the angle x to the index i of the nearest angle in sinTable and a remainder d in radians, with |d| <
// 0.0123.
func arc(x float64) (i int, d pair) {
	if math.Abs(x) < math.Pi/arcs {
		return 0, pair{x, 0}
	}

	// This is Payne-Hanek reduction. With x = m * 2^k, skip the bits of 1/(2 pi) that contribute only whole turns, and
	// multiply m by the next 192 bits.
	b := math.Float64bits(x)
	m := b&(1<<52-1) | 1<<52
	// k is the exponent field minus 1075, which is the bias of 1023 plus the 52 bits of the fraction.
	from := int(b>>52&0x7FF) - 1075 + 64
	word, shift := from/64, uint(from%64)
	digits := func(i int) uint64 { return inverseCircle[word+i]<<shift | inverseCircle[word+i+1]>>(64-shift) }

	carry0, w0 := bits.Mul64(m, digits(2))
	carry1, w1 := bits.Mul64(m, digits(1))
	w2 := m * digits(0)
	w1, carry := bits.Add64(w1, carry0, 0)
	w2 += carry1 + carry

	// Now w2, w1, w0 are the fraction of a circle. The first 8 bits are the step, rounded.
	i = int((w2 + 1<<55) >> 56)
	w2 -= uint64(i) << 56
	sign := 1.0
	// If the step was rounded up, the remainder is negative in two's complement, and is replaced by its magnitude.
	if w2>>63 == 1 {
		w0, carry = bits.Sub64(0, w0, 0)
		w1, carry = bits.Sub64(0, w1, carry)
		w2, _ = bits.Sub64(0, w2, carry)
		sign = -1
	}

	// The remainder is converted in three parts of 53 bits, because a float64 holds each such part exactly.
	const part = 1<<53 - 1
	high, middle, low := w2>>11, (w2<<42|w1>>22)&part, (w1<<31|w0>>33)&part
	d = sumOrdered(float64(high), float64(float64(middle)/(1<<53)))
	d = sumOrdered(d.hi, d.lo+float64(float64(low)/(1<<106)))
	d = pi.mul(d.scale(sign / (1 << 52)))

	if x < 0 {
		return -i & (arcs - 1), d.neg()
	}
	return i & (arcs - 1), d
}

// sine returns sin(i*2*pi/arcs + d) for a small d. Add arcs/4 to i to get the cosine.
func sine(i int, d pair) pair {
	s, c := sinTable[i&(arcs-1)], sinTable[(i+arcs/4)&(arcs-1)]
	z := d.mul(d)
	h := z.hi
	// sin d = d - d^3 (1/6 - d^2/120 + ...), cos d = 1 - d^2 (1/2 - d^2/24 + ...)
	tail := float64(h * (1.0/120 - float64(h*(1.0/5040-float64(h/362880)))))
	sinD := d.add(d.mul(z).mul(sumOrdered(-sixth.hi, tail-sixth.lo)))
	tail = float64(h * (1.0/24 - float64(h*(1.0/720-float64(h*(1.0/40320-float64(h/3628800)))))))
	cosD := z.mul(sumOrdered(-0.5, tail)) // less 1
	return s.add(s.mul(cosD).add(c.mul(sinD)))
}

// angle returns the angle between the x axis and the point (x, y), with y >= 0: between 0 and pi.
func angle(y, x pair) pair {
	// Estimate the nearest angle in sinTable from the ratio of the coordinates.
	a, b := y.hi, math.Abs(x.hi)
	q := min(a, b) / max(a, b)
	i := int(float64(arcs/(2*math.Pi)*float64(q*(math.Pi/4+0.273-float64(0.273*q)))) + 0.5)
	if a > b {
		i = arcs/4 - i
	}
	if x.hi < 0 {
		i = arcs/2 - i
	}
	// Rotate the point back by that angle, which leaves an angle small enough for the series.
	s, c := sinTable[i], sinTable[(i+arcs/4)&(arcs-1)]
	d := y.mul(c).add(x.mul(s).neg()).div(x.mul(c).add(y.mul(s)))
	return pi.mul(pair{float64(i) * 2 / arcs, 0}).add(arctan(d, -1))
}
