package fpconv

import (
	"math"
	"math/bits"
	"slices"
	"strconv"
)

// powers has the powers of ten that an int64 holds. A float64 holds each of them exactly, too.
var powers = [...]uint64{1, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9, 1e10, 1e11, 1e12, 1e13, 1e14, 1e15, 1e16,
	1e17, 1e18}

// ParseShort parses a plain decimal number with few digits, such as "-12.5", with the same result as
// strconv.ParseFloat. ok is false for any other text, which may still be a valid number.
func ParseShort(b []byte) (f float64, ok bool) {
	negative := len(b) > 0 && b[0] == '-'
	if negative {
		b = b[1:]
	}
	if len(b) == 0 || len(b) >= len(powers) {
		return 0, false
	}

	n, point := int64(0), 0
	for i, c := range b {
		switch {
		case c-'0' <= 9:
			// The subtraction wraps around for bytes below '0', so only digits get here.
			n = n*10 + int64(c-'0')
		case c == '.' && point == 0 && i > 0:
			point = i
		default:
			return 0, false
		}
	}

	f = float64(n)
	if point > 0 {
		if n > 1<<53 { // the conversion has rounded, and the division would round again
			return 0, false
		}
		f /= float64(int64(powers[len(b)-1-point]))
	}
	if negative {
		f = -f
	}
	return f, true
}

// AppendPlain appends the shortest digits that read back as f, without an exponent, as strconv.AppendFloat does with
// the format 'f' and the precision -1.
func AppendPlain(b []byte, f float64) []byte {
	if short, ok := appendShort(b, f); ok {
		return short
	}
	return strconv.AppendFloat(b, f, 'f', -1, 64)
}

// appendShort is a fast path that appends the shortest decimal form of f. It handles only numbers with at most 15
// digits, up to six of them after the point, and reports whether it succeeded. No two such decimals parse to the same
// float64, so digits that round-trip are the shortest.
func appendShort(b []byte, f float64) (_ []byte, ok bool) {
	size, scale := math.Abs(f), 1e6
	if size >= 1e9 {
		scale = 1e3
	}
	if !(size > 0 && size < 1e12) {
		return b, false
	}

	n := int64(float64(size*scale) + 0.5)
	if float64(n)/scale != size {
		return b, false
	}

	if f < 0 {
		b = append(b, '-')
	}
	whole := int64(size)
	b = strconv.AppendInt(b, whole, 10)

	rest := uint32(n - whole*int64(scale)) // in millionths
	if size >= 1e9 {
		rest *= 1000
	}
	if rest != 0 {
		b = append(b, '.')
	}
	// Each round emits the highest of six digits and shifts the rest up, which omits trailing zeros.
	for ; rest != 0; rest = rest % 1e5 * 10 {
		b = append(b, byte('0'+rest/1e5))
	}
	return b, true
}

// AppendFixed appends f with 1 to 18 digits after the point, as strconv.AppendFloat does with the format 'f'.
func AppendFixed(b []byte, f float64, decimals int) []byte {
	// A float64 has 11 bits of exponent, with a bias of 1023, above 52 bits of fraction with an implicit leading 1.
	raw := math.Float64bits(f)
	shift := 1075 - int(raw>>52&0x7FF) // |f| = mantissa / 2^shift
	if shift < 1 || shift > 63 {
		return strconv.AppendFloat(b, f, 'f', decimals, 64)
	}

	mantissa := raw&(1<<52-1) | 1<<52
	whole := mantissa >> shift
	// The bits after the point form a 64-bit fixed-point number. The product's high word holds the decimal digits, and
	// its low word is the remainder, in which 1<<63 is one half. Ties round to even.
	fraction, rest := bits.Mul64(mantissa<<(64-shift), powers[decimals])
	if rest > 1<<63 || rest == 1<<63 && fraction&1 == 1 {
		fraction++
		if fraction == powers[decimals] {
			whole, fraction = whole+1, 0
		}
	}

	if f < 0 {
		b = append(b, '-')
	}
	b = strconv.AppendUint(b, whole, 10)
	point := len(b)
	b = strconv.AppendUint(b, powers[decimals]+fraction, 10) // the leading 1 keeps the zeros after the point
	b[point] = '.'
	return b
}

// AppendTrimmed is AppendFixed without trailing zeros, and without the point if no digit follows it.
// REQUIRES: f is finite.
func AppendTrimmed(b []byte, f float64, decimals int) []byte {
	b = AppendFixed(b, f, decimals)
	for b[len(b)-1] == '0' {
		b = b[:len(b)-1]
	}
	if b[len(b)-1] == '.' {
		b = b[:len(b)-1]
	}
	return b
}

// Append17 appends f as "%.17g" does in C. REQUIRES: f is finite.
func Append17(b []byte, f float64) []byte {
	size := math.Abs(f)
	switch {
	case size < 1 || size >= 1e16:
		return strconv.AppendFloat(b, f, 'g', 17, 64)
	case f == math.Trunc(f):
		return strconv.AppendInt(b, int64(f), 10)
	}
	digits := slices.IndexFunc(powers[:], func(p uint64) bool { return p > uint64(size) })
	return AppendTrimmed(b, f, 17-digits)
}
