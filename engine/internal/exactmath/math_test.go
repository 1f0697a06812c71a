package exactmath

import (
	"hash/fnv"
	"math"
	"math/big"
	"math/rand/v2"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

func bigTanh(x *big.Float) *big.Float { return bigDiv(bigSinh(x), bigCosh(x)) }
func bigSinh(x *big.Float) *big.Float {
	e := bigExp(x)
	return bigDiv(bigSub(e, bigDiv(bigOf(1), e)), bigOf(2))
}
func bigCosh(x *big.Float) *big.Float {
	e := bigExp(x)
	return bigDiv(bigAdd(e, bigDiv(bigOf(1), e)), bigOf(2))
}

var functions = []struct {
	name      string
	f         func(x float64) float64
	library   func(x float64) float64
	reference func(x *big.Float) *big.Float
	most      float64 // largest magnitude of an argument
	recorded  uint64  // hash of sample results, which must never change
}{
	{"Exp", Exp, math.Exp, bigExp, 745, 0x2186220a0d6d2c63},
	{"Log", Log, math.Log, bigLog, math.MaxFloat64, 0xaf37c209448e5340},
	{"Log10", Log10, math.Log10, func(x *big.Float) *big.Float { return bigDiv(bigLog(x), bigLog(bigOf(10))) }, math.MaxFloat64, 0x2368eeaaf24cb6de},
	{"Sin", Sin, math.Sin, func(x *big.Float) *big.Float { s, _ := bigSinCos(x); return s }, math.MaxFloat64, 0xaf8136c92e16ce5b},
	{"Cos", Cos, math.Cos, func(x *big.Float) *big.Float { _, c := bigSinCos(x); return c }, math.MaxFloat64, 0xe1f0d9183c425ff},
	{"Tan", Tan, math.Tan, func(x *big.Float) *big.Float { s, c := bigSinCos(x); return bigDiv(s, c) }, math.MaxFloat64, 0x60d53052e533c47},
	{"Asin", Asin, math.Asin, func(x *big.Float) *big.Float { return bigAngle(x, bigLeg(x)) }, 1, 0x4859845aff40c1db},
	{"Acos", Acos, math.Acos, func(x *big.Float) *big.Float { return bigAngle(bigLeg(x), x) }, 1, 0xc7d667b72729b0e1},
	{"Atan", Atan, math.Atan, func(x *big.Float) *big.Float { return bigAngle(x, bigOf(1)) }, math.MaxFloat64, 0xb5a9bc207b406399},
	{"Sinh", Sinh, math.Sinh, bigSinh, 710.4, 0x47e953ede3bb6c8c},
	{"Cosh", Cosh, math.Cosh, bigCosh, 710.4, 0x82c5a48777ecafb6},
	{"Tanh", Tanh, math.Tanh, bigTanh, 710.4, 0xfb20e5675dbdf27a},
	{"Pow", func(x float64) float64 { return Pow(x, 0.37) }, func(x float64) float64 { return math.Pow(x, 0.37) },
		func(x *big.Float) *big.Float { return bigExp(bigMul(bigLog(x), bigOf(0.37))) }, math.MaxFloat64, 0x2558964c1e3bbc43},
}

// argument returns a random valid argument for the named function. Most arguments are near 1, and some have any
// magnitude.
func argument(r *rand.Rand, name string, most float64) float64 {
	positive := name == "Log" || name == "Log10" || name == "Pow"
	for {
		x := math.Ldexp(r.Float64()+0.5, r.IntN(24)-16)
		if r.IntN(4) == 0 {
			x = math.Float64frombits(r.Uint64())
		}
		if r.IntN(2) == 0 && !positive {
			x = -x
		}
		if math.Abs(x) <= most && (x > 0 || !positive) {
			return x
		}
	}
}

// unitsOff returns how far got is from want, in units in the last place.
func unitsOff(got float64, want *big.Float) float64 {
	exp := max(want.MantExp(nil)-53, -1074)
	off, _ := bigOf(0).SetMantExp(bigSub(bigOf(got), want), -exp).Float64()
	return math.Abs(off)
}

func TestResultsAreRoundedCorrectly(t *testing.T) {
	for _, f := range functions {
		t.Run(f.name, func(t *testing.T) {
			r := rand.New(rand.NewPCG(1, 2))
			for range repeats(tier.Sample(20, 60), 1000) {
				x := argument(r, f.name, f.most)
				want := f.reference(bigOf(x))
				if off := unitsOff(f.f(x), want); !(off <= 0.5) {
					t.Errorf("%s(%g) = %g, want %g: %g units off", f.name, x, f.f(x), want, off)
				}
			}
		})
	}
}

// The test checks the extended-precision value before its final rounding, because rounded results would hide a small
// error.
func TestErrorBeforeRoundingIsBounded(t *testing.T) {
	const most = 1.0 / (1 << 20) // units in the last place
	r := rand.New(rand.NewPCG(3, 4))
	check := func(name string, x float64, got pair, want *big.Float) {
		t.Helper()
		off := bigDiv(bigSub(bigAdd(bigOf(got.hi), bigOf(got.lo)), want), want)
		if units, _ := off.SetMantExp(off, 53).Float64(); !(math.Abs(units) <= most) {
			t.Errorf("%s of %g is %g units off", name, x, units)
		}
	}
	hard := []float64{
		6381956970095103 * 0x1p797, // the float closest to a multiple of pi/2
		1 - 0x1p-53, 1 + 0x1p-52, math.Pi, math.Pi / 2, math.Pi / arcs, 22, 355, 1e22, math.MaxFloat64,
	}
	for i := range repeats(120, 2000) {
		x := argument(r, "Log", 1e300)
		if i < len(hard) {
			x = hard[i]
		}
		if x < 1e-100 {
			continue // The low half of a pair would underflow for such a small x.
		}
		sin, cos := bigSinCos(bigOf(x))
		step, d := arc(x)
		check("sin", x, sine(step, d), sin)
		check("cos", x, sine(step+arcs/4, d), cos)
		if x != 1 {
			check("log", x, log(x), bigLog(bigOf(x)))
		}
		check("angle", x, angle(pair{x, 0}, pair{-1, 0}), bigAngle(bigOf(x), bigOf(-1)))
		if x < 700 {
			p, k := exp(pair{x, 0})
			check("exp", x, p, bigOf(0).SetMantExp(bigExp(bigOf(x)), -k))
		}
	}
}

// Package math is a valid reference for special cases, because it follows C99 like this package.
func TestSpecialCasesMatchPackageMath(t *testing.T) {
	special := []float64{0, math.Copysign(0, -1), 1, -1, 0.5, -0.5, 2, -2, 3, -3, 65, -65, 1e-320, 5e-324, -5e-324, 1e308, -1e308,
		0x1p53, -0x1p53, 0x1p53 - 1, 745.2, -745.2, 709.8, -709.8, 710.4, 710.5, -1074.5, 1e-200, math.Inf(1), math.Inf(-1), math.NaN()}
	same := func(a, b float64) bool {
		if math.IsNaN(a) || math.IsNaN(b) {
			return math.IsNaN(a) && math.IsNaN(b)
		}
		if math.Signbit(a) != math.Signbit(b) {
			return false
		}
		return a == b || math.Abs(a-b) <= math.Abs(b)*1e-14 || math.Abs(a-b) <= 5e-324
	}
	// Package math returns wrong results for some subnormal arguments.
	subnormal := func(x float64) bool { return x != 0 && math.Abs(x) < 0x1p-1022 }
	for _, x := range special {
		for _, f := range functions {
			if got, want := f.f(x), f.library(x); !same(got, want) && !subnormal(x) {
				t.Errorf("%s(%g) = %g, want %g", f.name, x, got, want)
			}
		}
		for _, y := range special {
			if got, want := Pow(x, y), math.Pow(x, y); !same(got, want) {
				t.Errorf("Pow(%g, %g) = %g, want %g", x, y, got, want)
			}
			if got, want := Atan2(x, y), math.Atan2(x, y); !same(got, want) && !subnormal(x) {
				t.Errorf("Atan2(%g, %g) = %g, want %g", x, y, got, want)
			}
		}
	}
	if got := Log(0x1p-1074); got != -1074*math.Ln2 {
		t.Errorf("Log(2^-1074) = %g", got)
	}
	if got := Atan2(-0x1p-1074, -1); got != -math.Pi {
		t.Errorf("Atan2(-2^-1074, -1) = %g", got)
	}
	for _, x := range []float64{math.Inf(1), math.Inf(-1), math.NaN(), 0x1p63, -0x1p64} {
		if got := Int64(x); got != math.MinInt64 {
			t.Errorf("Int64(%g) = %d", x, got)
		}
	}
	if got := Uint64(-3); got != 1<<64-3 {
		t.Errorf("Uint64(-3) = %d", got)
	}
}

// A power that lies halfway between two floats is rounded to the even one.
func TestPowRoundsHalfToEven(t *testing.T) {
	for x := 3.0; x < tier.Sample[float64](400, 3000); x += 2 {
		for y := 2.0; y < 40; y++ {
			exact := bigOf(1)
			for range int(y) {
				exact = bigMul(exact, bigOf(x))
			}
			if want, _ := exact.Float64(); Pow(x, y) != want {
				t.Fatalf("Pow(%g, %g) = %g, want %g", x, y, Pow(x, y), want)
			}
		}
	}
}

// The test fails if another processor or another version of Go changes any sampled result. Nodes of one cluster could
// then diverge, so fix the function, and do not update the recorded hash.
func TestRecordedBits(t *testing.T) {
	for _, f := range functions {
		r := rand.New(rand.NewPCG(5, 6))
		h := fnv.New64a()
		for range 20000 {
			b := math.Float64bits(f.f(argument(r, f.name, f.most)))
			h.Write([]byte{byte(b), byte(b >> 8), byte(b >> 16), byte(b >> 24), byte(b >> 32), byte(b >> 40), byte(b >> 48), byte(b >> 56)})
		}
		if got := h.Sum64(); got != f.recorded {
			t.Errorf("%s: the results have the hash %#x, recorded is %#x", f.name, got, f.recorded)
		}
	}
}
