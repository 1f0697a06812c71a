package value

import (
	"bytes"
	"errors"
	"math"
	"strconv"

	"github.com/laurocaetano/foxtail/engine/fpconv"
)

// ParseInt parses s if it is exactly the text that the integer would be printed
// as: no blanks, no plus, no leading zeros. So a string that is stored as an
// integer loses nothing.
func ParseInt(s []byte) (int64, bool) {
	if len(s) == 0 || len(s) > 20 {
		return 0, false
	}

	digits, negative := s, false
	if s[0] == '-' {
		digits, negative = s[1:], true
		if len(digits) == 0 || digits[0] == '0' {
			return 0, false
		}
	}
	if digits[0] == '0' {
		return 0, len(s) == 1
	}
	if len(digits) > 19 {
		return 0, false
	}

	var u uint64
	for _, c := range digits {
		if c < '0' || c > '9' {
			return 0, false
		}
		u = u*10 + uint64(c-'0') // 19 digits stay below 2^64
	}

	if negative {
		if u > 1<<63 {
			return 0, false
		}
		return -int64(u), true
	}
	return int64(u), u < 1<<63
}

// ParseCursor parses a SCAN cursor as strtoul does: with an optional sign, and a
// negative number wraps.
func ParseCursor(b []byte) (uint64, bool) {
	if len(b) == 0 {
		return 0, true
	}
	digits, negative := b, b[0] == '-'
	if negative || b[0] == '+' {
		digits = b[1:]
	}
	if len(digits) > 40 {
		return 0, false
	}
	n, err := strconv.ParseUint(string(digits), 10, 64)
	if negative {
		n = -n
	}
	return n, err == nil
}

// ParseFloat parses a double as Redis does: decimal, hexadecimal or "inf". It refuses
// "nan", blanks, and numbers that are too large or too small for a double.
func ParseFloat(b []byte) (float64, bool) {
	if f, ok := fpconv.ParseShort(b); ok {
		return f, true
	}
	f, inRange, ok := parseDouble(b)
	return f, ok && inRange
}

// Strtod parses b as C's strtod does: it skips leading white space and stops at the first zero byte. An empty string
// is 0, and "nan" is refused. If the number overflows or underflows a double, inRange is false and f is infinite or 0.
func Strtod(b []byte) (f float64, inRange, ok bool) {
	if f, ok := fpconv.ParseShort(b); ok {
		return f, true, true
	}
	b, _, _ = bytes.Cut(b, []byte{0})
	if len(b) == 0 {
		return 0, true, true
	}
	return parseDouble(bytes.TrimLeft(b, " \t\n\v\f\r"))
}

// parseDouble parses a decimal or hexadecimal float in C's syntax. inRange is false after an overflow or an underflow
// to zero. ok is false for invalid text and for NaN.
func parseDouble(b []byte) (f float64, inRange, ok bool) {
	if len(b) == 0 || len(b) > 5*1024 {
		return 0, false, false
	}

	// The scan of the mantissa finds where Go differs from C: Go allows underscores, requires an exponent in a
	// hexadecimal number, and does not report that non-zero digits were rounded to 0.
	hex, nonzero := false, false
	for i, c := range b {
		switch {
		case c == '_':
			return 0, false, false
		case c == 'x' || c == 'X':
			hex = true
		case isExponentMark(c, hex):
			return parseFloat(b, false, nonzero)
		case c >= '1' && c <= '9', hex && i > 1 && c != '0' && c != '.':
			nonzero = true
		}
	}
	return parseFloat(b, hex, nonzero)
}

// isExponentMark reports whether c begins the exponent of a decimal number, or of a hexadecimal number if hex is set.
func isExponentMark(c byte, hex bool) bool {
	if hex {
		return c == 'p' || c == 'P'
	}
	return c == 'e' || c == 'E'
}

// parseFloat converts text that parseDouble has checked. addExponent appends "p0" to a hexadecimal number, because Go
// requires an exponent and C does not. nonzero says that the mantissa has a non-zero digit, so a result of 0 is an
// underflow.
func parseFloat(b []byte, addExponent, nonzero bool) (f float64, inRange, ok bool) {
	s := string(b)
	if addExponent {
		s += "p0"
	}
	f, err := strconv.ParseFloat(s, 64)
	inRange = err == nil && (f != 0 || !nonzero)
	return f, inRange, (err == nil || errors.Is(err, strconv.ErrRange)) && !math.IsNaN(f)
}
