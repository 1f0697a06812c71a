// Package kernel has the inner loops of package vectors, for AVX-512, AVX2, NEON and plain Go. The best that the
// processor has is chosen at the start. All give the same bits, so the choice is no part of the state:
//
//   - Products of steps, which are whole numbers from -127 to 127, are exact.
//   - Sums of floats are made in 64 bits, in Width partial sums that are added in one order. They neither overflow
//     nor underflow, whatever finite numbers go in.
//   - No product is fused with a sum.
//
// The exported functions check lengths and do what is left after the last whole Width, so that the assembly has
// only whole pieces to do and never reads beyond an end. None of them allocates.
package kernel

import (
	"math"
	"math/bits"
	"unsafe"
)

const (
	// Width is the number of components that the loops take at a time.
	Width = 16
	// MaxStep is the largest magnitude of a quantized component. -128 is excluded because AVX2 cannot negate it.
	MaxStep = 127
	// RestsPerStep is the resolution of the residuals that Round returns: a residual of 1 is 1/RestsPerStep of a
	// quantization step.
	RestsPerStep = 254
)

// portable identifies the pure Go implementation. Each architecture numbers its SIMD implementations upward from here,
// and a processor that supports one supports all lower ones. Calls are dispatched by a switch, because a function
// table would make all arguments escape to the heap.
const portable = 0

// chosen is the implementation in use. Only tests change it.
var chosen = best

// Dots sets out[i] to the dot product of q and the int8 vector of the same length that at[i] points to. len(q) must be
// a multiple of Width, from Width to 65,536.
func Dots(q []int8, at []unsafe.Pointer, out []int32) {
	if len(q) == 0 || len(q)%Width != 0 {
		panic("kernel: steps are not padded")
	}
	if len(at) > 0 {
		dots(q, at, out[:len(at)])
	}
}

// Prefetch asks the processor to load the given number of bytes at each address into its cache.
func Prefetch(at []unsafe.Pointer, bytes int) {
	if len(at) > 0 && bytes > 0 {
		prefetch(at, bytes)
	}
}

// Hammings sets out[i] to the number of bits in which q differs from the len(q) words at at[i].
func Hammings(q []uint64, at []unsafe.Pointer, out []int32) {
	for i, p := range at {
		n := 0
		for j, word := range unsafe.Slice((*uint64)(p), len(q)) {
			n += bits.OnesCount64(word ^ q[j])
		}
		out[i] = int32(n)
	}
}

// Dot returns the product of a and b, which have the same length.
func Dot(a, b []float32) float64 {
	var sums [Width]float64
	whole := len(a) &^ (Width - 1)
	b = b[:len(a)]
	if whole > 0 {
		products(a[:whole], b, &sums)
	}
	productsGo(a[whole:], b[whole:], &sums)
	return fold(&sums)
}

// SquaredDistance returns the sum of the squared differences of a and b, which have the same length.
func SquaredDistance(a, b []float32) float64 {
	var sums [Width]float64
	whole := len(a) &^ (Width - 1)
	b = b[:len(a)]
	if whole > 0 {
		differences(a[:whole], b, &sums)
	}
	differencesGo(a[whole:], b[whole:], &sums)
	return fold(&sums)
}

func fold(sums *[Width]float64) float64 {
	for half := Width / 2; half > 0; half /= 2 {
		for i := range half {
			sums[i] += sums[i+half]
		}
	}
	return sums[0]
}

// Top returns the greatest absolute value in v, and whether all of v is finite.
func Top(v []float32) (top float32, isFinite bool) {
	const infinity = 0x7f800000 // without their signs, floats are in the order of their bits, and NaNs come last
	whole := len(v) &^ (Width - 1)
	most := topBitsGo(v[whole:])
	if whole > 0 {
		most = max(most, topBits(v[:whole]))
	}
	return math.Float32frombits(most), most < infinity
}

// Round quantizes v. It sets steps[i] to v[i]*factor rounded to the nearest integer, with ties to even, and rests[i]
// to the residual in units of 1/RestsPerStep. No product may round to more than MaxStep.
func Round(v []float32, factor float32, steps, rests []int8) {
	whole := len(v) &^ (Width - 1)
	steps, rests = steps[:len(v)], rests[:len(v)]
	if whole > 0 {
		round(v[:whole], factor, steps, rests)
	}
	roundGo(v[whole:], factor, steps[whole:], rests[whole:])
}
