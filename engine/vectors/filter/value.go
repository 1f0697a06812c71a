package filter

import (
	"errors"
	"math"
	"strconv"
	"strings"
)

type kind uint8

const (
	kindNumber kind = iota
	kindString
	kindList
	kindNull
)

// value is what a field holds or an expression gives.
type value struct {
	kind kind
	num  float64 // 0 for all that is no number
	text string  // a string without its escapes, or the JSON of a list in attributes
}

func numberValue(f float64) value { return value{num: f} }

func boolValue(b bool) value {
	if b {
		return value{num: 1}
	}
	return value{}
}

func (v value) number() float64 {
	if v.kind == kindString {
		f, _ := parseNumber(v.text)
		return f
	}
	return v.num
}

func (v value) isTrue() bool {
	switch v.kind {
	case kindNumber:
		return v.num != 0
	case kindString:
		return v.text != ""
	}
	return v.kind == kindList
}

func (v value) equals(w value) bool {
	switch {
	case v.kind == kindString && w.kind == kindString:
		return v.text == w.text
	case v.kind == kindNull || w.kind == kindNull:
		return v.kind == w.kind
	}
	return v.number() == w.number()
}

// numberLenMax is the length of the longest text that Redis reads as a number.
const numberLenMax = 255

// parseNumber parses s by the rules of C's strtod. It returns 0 and false unless the whole string is a number.
func parseNumber(s string) (f float64, ok bool) {
	if len(s) > numberLenMax {
		return 0, false
	}

	s, _, _ = strings.Cut(s, "\x00")
	s = s[skipSpaces(s, 0):]
	digits := s
	if s != "" && (s[0] == '-' || s[0] == '+') {
		digits = s[1:]
	}

	switch {
	case digits == "":
		return 0, false
	case !isDigit(digits[0]) && digits[0] != '.':
		if isNaN(digits) {
			return math.NaN(), true
		} else if !strings.EqualFold(digits, "inf") && !strings.EqualFold(digits, "infinity") {
			return 0, false
		}
	case strings.Contains(digits, "_"):
		// Go can accept underscores between digits, but C does not.
		return 0, false
	case len(digits) > 2 && digits[1]|0x20 == 'x' && !strings.ContainsAny(digits, "pP"):
		s += "p0" // Unlike C, Go requires an exponent in a hexadecimal number.
	}

	f, err := strconv.ParseFloat(s, 64)
	if err != nil && !errors.Is(err, strconv.ErrRange) {
		return 0, false
	}
	return f, true
}

// isNaN reports whether s is "nan" or "nan(word)".
func isNaN(s string) bool {
	if len(s) < 3 || !strings.EqualFold(s[:3], "nan") {
		return false
	}
	if len(s) == 3 {
		return true
	}

	end := skip(s, 4, func(c byte) bool { return c != '-' && isNameByte(c) })
	return s[3] == '(' && end == len(s)-1 && s[end] == ')'
}

// closingQuote returns where the string ends whose opening quote is s[at], or -1.
func closingQuote(s string, at int) int {
	for i := at + 1; i < len(s); i++ {
		if s[i] == '\\' {
			i++
		} else if s[i] == s[at] {
			return i
		}
	}
	return -1
}

// stringValue returns the value of a string literal, resolving escapes. s is the text between the quotes.
func stringValue(s string) value {
	if strings.IndexByte(s, '\\') < 0 {
		return value{kind: kindString, text: s}
	}
	var b strings.Builder
	b.Grow(len(s))
	for i := 0; i < len(s); i++ {
		c := s[i]
		if c == '\\' {
			i++
			c = s[i]
			if letter := strings.IndexByte("nrt", c); letter >= 0 {
				c = "\n\r\t"[letter]
			}
		}
		b.WriteByte(c)
	}
	return value{kind: kindString, text: b.String()}
}

func isDigit(c byte) bool    { return c >= '0' && c <= '9' }
func isLetter(c byte) bool   { return c|0x20 >= 'a' && c|0x20 <= 'z' }
func isSpace(c byte) bool    { return c == ' ' || c >= '\t' && c <= '\r' }
func isNameByte(c byte) bool { return isLetter(c) || isDigit(c) || c == '_' || c == '-' }

// skip advances the offset at past all bytes of s for which class returns true, and returns the new offset.
func skip(s string, at int, class func(byte) bool) int {
	for at < len(s) && class(s[at]) {
		at++
	}
	return at
}

func skipSpaces(s string, at int) int { return skip(s, at, isSpace) }

// byteAt returns s[at], or 0 behind the end.
func byteAt(s string, at int) byte {
	if at < len(s) {
		return s[at]
	}
	return 0
}
