// Package longdouble computes in the x87 extended precision of Redis, with the same digits on every processor.
package longdouble

import (
	"bytes"
	"math/big"
	"strings"

	"github.com/laurocaetano/foxtail/engine/internal/extended"
)

// Float is the 80-bit extended double in which Redis computes
// INCRBYFLOAT and HINCRBYFLOAT: 64 bits of mantissa, rounded to nearest even.
// It is computed in software, so that every processor gives the same digits.
type Float struct {
	F   big.Float
	Inf bool
}

const (
	Bits               = 64
	longDoubleBytesMax = 5*1024 - 1
	longDoubleExpMax   = 16384  // every finite value is below 2^16384
	longDoubleExpMin   = -16444 // every nonzero magnitude is at least 2^-16445
)

// Parse sets x to the number in b and reports whether Redis would accept that text. Decimal and hexadecimal numbers
// and "inf" are valid, as for strtold. "nan", white space and out-of-range numbers are not.
func (x *Float) Parse(b []byte) bool {
	if len(b) == 0 || len(b) > longDoubleBytesMax {
		return false
	}
	if extended.Parse(x.F.SetPrec(Bits).SetMode(big.ToNearestEven), b) {
		return true
	}

	digits := b
	if b[0] == '-' || b[0] == '+' {
		digits = b[1:]
	}
	if bytes.EqualFold(digits, []byte("inf")) || bytes.EqualFold(digits, []byte("infinity")) {
		x.Inf = true
		return true
	}

	base, ok := numberShape(digits)
	if !ok {
		return false
	}
	zero, sane := numberSize(digits, base)
	if zero || !sane {
		return zero
	}

	if _, _, err := x.F.Parse(string(b), base); err != nil || x.F.IsInf() {
		return false
	}
	exp := x.F.MantExp(nil)
	return exp <= longDoubleExpMax && exp >= longDoubleExpMin
}

// numberShape returns the base with which big.Float must parse digits. ok is false for characters that C's strtold
// does not accept, even if big.Float does.
func numberShape(digits []byte) (base int, ok bool) {
	allowed, base := "0123456789.eE+-", 10
	if len(digits) > 2 && digits[0] == '0' && digits[1]|0x20 == 'x' {
		allowed, base = "0123456789abcdefABCDEFpP.xX+-", 0 // Base 0 makes big.Float read the prefix.
	}
	for _, c := range digits {
		if strings.IndexByte(allowed, c) < 0 {
			return 0, false
		}
	}
	return base, len(digits) > 0
}

// numberSize inspects a number's text before it is parsed. zero is true if the number is 0. sane is true for a nonzero
// number whose exponent has at most six digits. A longer exponent is out of range, and would be expensive to parse.
func numberSize(digits []byte, base int) (zero, sane bool) {
	letters := "eE"
	if base == 0 {
		// Base 0 stands for a hexadecimal number, which begins with "0x" and has its exponent after a "p".
		letters, digits = "pP", digits[2:]
	}
	mantissa, exponent := digits, []byte(nil)
	if i := bytes.IndexAny(digits, letters); i >= 0 {
		mantissa, exponent = digits[:i], digits[i+1:]
		if len(exponent) > 0 && (exponent[0] == '-' || exponent[0] == '+') {
			exponent = exponent[1:]
		}
		if len(exponent) == 0 || len(bytes.Trim(exponent, "0123456789")) > 0 {
			return false, false
		}
	}

	if rest := bytes.Trim(mantissa, "0"); len(rest) == 0 || len(rest) == 1 && rest[0] == '.' {
		// The mantissa has only zeros and at most one point. It is a valid zero only if it has at least one digit.
		return len(mantissa) > len(rest), false
	}
	exponent = bytes.TrimLeft(exponent, "0")
	const exponentDigitsMax = 6
	return false, len(exponent) <= exponentDigitsMax
}

// Add adds y to x and reports whether the sum is finite.
func (x *Float) Add(y *Float) bool {
	if x.Inf || y.Inf {
		return false
	}
	x.F.Add(&x.F, &y.F)
	return x.IsFinite()
}

// IsFinite reports whether the result of a calculation is within the range of the type.
func (x *Float) IsFinite() bool { return x.F.MantExp(nil) <= longDoubleExpMax }

// Extreme returns the largest finite value, or its negative.
func Extreme(negative bool) *Float {
	x := new(Float)
	x.F.SetPrec(Bits).SetUint64(1<<Bits - 1)
	x.F.SetMantExp(&x.F, longDoubleExpMax-Bits)
	if negative {
		x.F.Neg(&x.F)
	}
	return x
}

// AppendTo appends x to dst as Redis formats it: with at most 17 decimal places, and without trailing zeros.
func (x *Float) AppendTo(dst []byte) []byte {
	start := len(dst)
	dst, ok := extended.Append17(dst, &x.F)
	if !ok {
		dst = x.F.Append(dst, 'f', 17)
	}
	text := bytes.TrimRight(dst[start:], "0")
	text = bytes.TrimSuffix(text, []byte("."))
	if string(text) == "-0" || len(text) == 0 {
		return append(dst[:start], '0')
	}
	return dst[:start+len(text)]
}
