// Package extended converts everyday decimal numbers to and from floats with 64 bits of mantissa, the long doubles of
// Redis. It computes with 128-bit integers, and gives exactly the results of math/big, which is many times slower.
// Each function refuses the numbers that it cannot convert; the caller then uses math/big.
package extended

import (
	"math/big"
	"math/bits"
	"strconv"
)

const (
	digitsMax   = 38 // 10^38 < 2^127
	decimalsMax = 27 // 5^27 < 2^64
)

// Parse sets f to a number such as "-12.5", rounded to nearest even. It returns false for 0, for too many digits and
// for any other form. REQUIRES: the precision of f is 64.
func Parse(f *big.Float, b []byte) bool {
	negative := len(b) > 0 && b[0] == '-'
	if negative {
		b = b[1:]
	}
	if len(b) > digitsMax {
		return false
	}

	var high, low uint64
	decimals, divisor := -1, uint64(1) // the number is high:low / divisor / 2^decimals
	for _, c := range b {
		if c == '.' && decimals < 0 {
			decimals = 0
			continue
		}
		if c-'0' > 9 || decimals == decimalsMax {
			return false
		}

		over, tenfold := bits.Mul64(low, 10)
		var carry uint64
		low, carry = bits.Add64(tenfold, uint64(c-'0'), 0)
		high = high*10 + over + carry
		if decimals >= 0 {
			// Each decimal divides by 10. The factor 5 goes into the divisor, and the factor 2 into the exponent.
			decimals, divisor = decimals+1, divisor*5
		}
	}
	if high|low == 0 {
		return false
	}

	mantissa, exp := quotient(high, low, divisor)
	f.SetMantExp(f.SetUint64(mantissa), exp-max(decimals, 0))
	if negative {
		f.Neg(f)
	}
	return true
}

// quotient returns high:low / divisor as mantissa * 2^exp. REQUIRES: 0 < high:low < 2^127.
func quotient(high, low, divisor uint64) (mantissa uint64, exp int) {
	// Normalize both numbers so that their top bits are set. With high < divisor, the quotient then has exactly 64
	// bits.
	if high == 0 {
		high, low, exp = low, 0, -64
	}
	up, divisorUp := bits.LeadingZeros64(high), bits.LeadingZeros64(divisor)
	high, low, divisor, exp = high<<up|low>>(64-up), low<<up, divisor<<divisorUp, exp-up+divisorUp
	if high >= divisor { // the lowest bit is 0, so nothing is lost
		high, low, exp = high>>1, high<<63|low>>1, exp+1
	}

	mantissa, rest := bits.Div64(high, low, divisor)
	// Round to nearest, and a tie to even. If the mantissa overflows, the result is the next power of two.
	if rest > divisor-rest || rest == divisor-rest && mantissa&1 == 1 {
		mantissa++
		if mantissa == 0 {
			return 1 << 63, exp + 1
		}
	}
	return mantissa, exp
}

// Append17 appends f as f.Append(dst, 'f', 17) does. It returns false unless 1 <= |f| * 2^57 and |f| < 2^63.
func Append17(dst []byte, f *big.Float) (_ []byte, ok bool) {
	const scale = 1e17
	var scaled big.Float
	exp := f.MantExp(&scaled)
	if f.Sign() == 0 || f.IsInf() || f.MinPrec() > 64 || exp < -56 || exp > 63 {
		return dst, false
	}

	mantissa, _ := scaled.SetMantExp(scaled.Abs(&scaled), 64).Uint64()
	point := uint(64 - exp) // bits after the point: 1 to 120
	whole := mantissa >> point
	high, low := bits.Mul64(mantissa-whole<<point, scale)

	var decimals, rest uint64 // rest has the bits that are rounded away, at its top
	if point <= 64 {
		decimals, rest = high<<(64-point)|low>>point, low<<(64-point)
	} else {
		decimals, rest = high>>(point-64), high<<(128-point)|min(low, 1)
	}

	// Round to nearest, and a tie to even. A rest of 1<<63 is exactly half of the last decimal.
	if rest > 1<<63 || rest == 1<<63 && decimals&1 == 1 {
		decimals++
	}

	if f.Signbit() {
		dst = append(dst, '-')
	}
	dst = strconv.AppendUint(dst, whole+decimals/scale, 10)
	at := len(dst)
	dst = strconv.AppendUint(dst, scale+decimals%scale, 10) // the leading 1 keeps the zeros, and becomes the point
	dst[at] = '.'
	return dst, true
}
