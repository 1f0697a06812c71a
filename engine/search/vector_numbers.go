package search

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"

	"github.com/laurocaetano/foxtail/engine/vectors/kernel"
)

// The numbers of a vector are read into float64, which holds those of each TYPE exactly.

// appendVector decodes a vector from a binary string or JSON array and appends its components to dst. For the COSINE
// metric, a non-zero vector is normalized to unit length.
func (v *Vector) appendVector(dst []float64, value *Value) (_ []float64, err error) {
	switch size, count := int64(len(value.Text)), int64(len(value.Elems)); {
	case value.Kind == String && size != v.Bytes():
		return dst, fmt.Errorf("Could not add vector with blob size %d (expected size %d)", size, v.Bytes())
	case value.Kind != String && count != v.Dim:
		return dst, fmt.Errorf("Invalid vector length. Expected %d, got %d", v.Dim, count)
	}

	from := len(dst)
	dst = slices.Grow(dst, int(v.Dim))[:from+int(v.Dim)]
	numbers := dst[from:]
	if value.Kind == String {
		v.decode(numbers, value.Text)
	} else if err := v.convert(numbers, value.Elems); err != nil {
		return dst, err
	}

	sum := sumOfSquares(numbers)
	if !isFinite(sum) {
		// The sum can also overflow for finite components, which is not an error.
		if i := slices.IndexFunc(numbers, func(n float64) bool { return !isFinite(n) }); i >= 0 {
			return dst, fmt.Errorf("Invalid vector element at index %d: it is no finite %s", i, v.Type)
		}
	}
	if v.Metric == "COSINE" {
		v.normalize(numbers, sum)
	}
	return dst, nil
}

func isFinite(n float64) bool { return math.Abs(n) <= math.MaxFloat64 }

// decode fills numbers from the little-endian elements of blob. A BFLOAT16 is the upper half of a float32.
func (v *Vector) decode(numbers []float64, blob []byte) {
	switch v.Type {
	case "FLOAT32":
		for i := range numbers {
			numbers[i] = float64(math.Float32frombits(binary.LittleEndian.Uint32(blob[4*i:])))
		}
	case "FLOAT64":
		for i := range numbers {
			numbers[i] = numberAt(blob[8*i:])
		}
	case "BFLOAT16":
		for i := range numbers {
			numbers[i] = float64(math.Float32frombits(uint32(binary.LittleEndian.Uint16(blob[2*i:])) << 16))
		}
	case "FLOAT16":
		for i := range numbers {
			numbers[i] = fromFloat16(binary.LittleEndian.Uint16(blob[2*i:]))
		}
	case "INT8":
		for i := range numbers {
			numbers[i] = float64(int8(blob[i]))
		}
	case "UINT8":
		for i := range numbers {
			numbers[i] = float64(blob[i])
		}
	}
}

func fromFloat16(bits uint16) float64 {
	if bits&0x7c00 == 0x7c00 {
		return math.Inf(1)
	}
	// In the lowest places of a float64's exponent, the bits stand for 2^-1008 times their value, subnormal ones too.
	return math.Float64frombits(uint64(bits>>15)<<63|uint64(bits&0x7fff)<<42) * 0x1p1008
}

// convert rounds the elements of a JSON array to the TYPE. One that is too large for it becomes infinite.
func (v *Vector) convert(numbers []float64, elems []Value) error {
	for i := range elems {
		n, fits := elems[i].Number, elems[i].Kind == Number
		// The arguments of rounded are the significand bits, the exponent of the smallest positive value, and the
		// overflow threshold.
		switch v.Type {
		case "FLOAT32":
			n = toFloat32(n)
		case "BFLOAT16":
			n = rounded(toFloat32(n), 8, -133, 0x1p128)
		case "FLOAT16":
			n = rounded(toFloat32(n), 11, -24, 0x1p16)
		case "INT8":
			fits = fits && isIntegerBetween(n, math.MinInt8, math.MaxInt8)
		case "UINT8":
			fits = fits && isIntegerBetween(n, 0, math.MaxUint8)
		}

		numbers[i] = n
		if !fits {
			return fmt.Errorf("Invalid vector element at index %d", i)
		}
	}
	return nil
}

// isIntegerBetween reports whether n is an integer in the closed interval [low, high].
func isIntegerBetween(n, low, high float64) bool {
	return n == math.Trunc(n) && n >= low && n <= high
}

// toFloat32 rounds n to float32 precision. It handles overflow explicitly, because Go leaves that result to the
// processor.
func toFloat32(n float64) float64 {
	if math.Abs(n) >= 0x1p128-0x1p103 {
		return math.Copysign(math.Inf(1), n)
	}
	return float64(float32(n))
}

// rounded rounds n to a smaller floating-point format. digits is the number of significand bits, and 2^least is the
// smallest positive value. If the rounded magnitude is at least end, the result is +Inf.
func rounded(n float64, digits, least int, end float64) float64 {
	_, exponent := math.Frexp(n)
	last := max(exponent-digits, least)
	if n = math.Ldexp(math.RoundToEven(math.Ldexp(n, -last)), last); math.Abs(n) >= end {
		return math.Inf(1)
	}
	return n
}

func sumOfSquares(numbers []float64) float64 {
	var a, b, c, d float64
	for ; len(numbers) >= 4; numbers = numbers[4:] {
		a, b = a+float64(numbers[0]*numbers[0]), b+float64(numbers[1]*numbers[1])
		c, d = c+float64(numbers[2]*numbers[2]), d+float64(numbers[3]*numbers[3])
	}
	for _, n := range numbers {
		a += float64(n * n)
	}
	return (a + b) + (c + d)
}

// normalize scales the vector in numbers to unit length. sum is the sum of the squares of its components. Unlike in
// Redis, the results are not rounded to FLOAT16 or BFLOAT16 again.
func (v *Vector) normalize(numbers []float64, sum float64) {
	if sum < 0x1p-200 || sum > 0x1p200 {
		// The squares may have underflowed or overflowed. Scaling by a power of two brings the largest component near
		// 1.
		_, exponent := math.Frexp(max(slices.Max(numbers), -slices.Min(numbers)))
		for i, n := range numbers {
			numbers[i] = math.Ldexp(n, -exponent)
		}
		if sum = sumOfSquares(numbers); sum == 0 {
			return
		}
	}

	length := math.Sqrt(sum)
	if v.Type != "FLOAT64" {
		length = toFloat32(length) // as in Redis, which shows in the last digits
	}
	for i := range numbers {
		numbers[i] /= length
	}
}

// maxPlain limits the magnitude of vector components, so that no dot product overflows a float32.
const maxPlain = 0x1p48

// toFloats converts numbers to float32 and stores them in floats. It returns false if floats is too short or a
// magnitude exceeds maxPlain. Such a vector is called outsized.
func toFloats(floats []float32, numbers []float64) (isPlain bool) {
	if len(numbers) > len(floats) {
		return false
	}
	for i, n := range numbers {
		if math.Abs(n) > maxPlain {
			return false
		}
		floats[i] = float32(n)
	}
	return true
}

// narrowDistance returns the distance between a and b with float32 precision, for all element types except FLOAT64.
// Below 16 dimensions it sums in the same way as Redis.
func (v *Vector) narrowDistance(a, b []float32) float64 {
	// Converting each product explicitly prevents fused multiply-add, which rounds differently.
	var sum float32
	switch isL2 := v.Metric == "L2"; {
	case len(a) >= 16 && isL2:
		return toFloat32(kernel.SquaredDistance(a, b))
	case len(a) >= 16:
		sum = float32(kernel.Dot(a, b))
	case isL2:
		for i := range a {
			sum += float32((a[i] - b[i]) * (a[i] - b[i]))
		}
		return float64(sum)
	default:
		for i := range a {
			sum += float32(a[i] * b[i])
		}
	}
	return float64(1 - sum)
}

// wideDistance calculates in float64. Its result may be infinite, but is never NaN.
func (v *Vector) wideDistance(a, b []float64) (distance float64) {
	if v.Metric == "L2" {
		for i := range a {
			distance += float64((a[i] - b[i]) * (a[i] - b[i]))
		}
	} else {
		for i := range a {
			distance += float64(a[i] * b[i])
		}
		distance = 1 - distance
	}
	switch {
	case distance != distance:
		// Only NaN is not equal to itself.
		return math.Inf(1)
	case v.Type != "FLOAT64":
		return toFloat32(distance)
	}
	return distance
}
