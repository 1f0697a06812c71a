package filter

import "strings"

// eachField calls f with the name of each field at the top level of json, as it is written, and the place where its
// value begins. It ends when f returns false, or at the first mistake.
func eachField(json string, f func(name string, at int) bool) {
	at := skipSpaces(json, 0)
	for before := byte('{'); byteAt(json, at) == before; before = ',' {
		if at = skipSpaces(json, at+1); byteAt(json, at) != '"' {
			return
		}
		end := closingQuote(json, at)
		if end < 0 {
			return
		}
		name := json[at+1 : end]
		if at = skipSpaces(json, end+1); byteAt(json, at) != ':' {
			return
		}
		if at = skipSpaces(json, at+1); !f(name, at) {
			return
		}
		if at = skipValue(json, at); at < 0 {
			return
		}
		at = skipSpaces(json, at)
	}
}

// fieldOf returns the value of a top-level field of json. ok is false if the field is absent or malformed, or contains
// an object.
func fieldOf(json, name string) (v value, ok bool) {
	eachField(json, func(other string, at int) bool {
		if other != name {
			return true
		}
		v, at = readValue(json, at)
		ok = at >= 0 && name != ""
		return false
	})
	return v, ok
}

func isNumberByte(c byte) bool {
	return isDigit(c) || c == '-' || c == '+' || c == '.' || c|0x20 == 'e'
}

// wordAt returns the JSON literal (true, false or null) at the given offset and its value, or "" if there is no
// literal.
func wordAt(json string, at int) (word string, v value) {
	switch rest := json[at:]; {
	case strings.HasPrefix(rest, "true"):
		return "true", boolValue(true)
	case strings.HasPrefix(rest, "false"):
		return "false", boolValue(false)
	case strings.HasPrefix(rest, "null"):
		return "null", value{kind: kindNull}
	}
	return "", v
}

// skipValue returns the offset after the JSON value at the given offset, or -1. It validates only as much as is needed
// to find the end.
func skipValue(json string, at int) int {
	switch c := byteAt(json, at); {
	case c == '"':
		if end := closingQuote(json, at); end >= 0 {
			return end + 1
		}
	case c == '[':
		return skipBrackets(json, at, ']')
	case c == '{':
		return skipBrackets(json, at, '}')
	case isNumberByte(c):
		return skip(json, at, isNumberByte)
	default:
		if word, _ := wordAt(json, at); word != "" {
			return at + len(word)
		}
	}
	return -1
}

// skipBrackets returns the offset after the bracket that closes json[at], or -1. Brackets inside strings do not count.
func skipBrackets(json string, at int, closing byte) int {
	opening := json[at]
	for depth := 0; at < len(json); at++ {
		switch json[at] {
		case '"':
			if at = closingQuote(json, at); at < 0 {
				return -1
			}
		case opening:
			depth++
		case closing:
			depth--
			if depth == 0 {
				return at + 1
			}
		}
	}
	return -1
}

// readValue returns a value and its end, which is -1 if there is none that a filter can use.
func readValue(json string, at int) (v value, end int) {
	if byteAt(json, at) != '[' {
		return readScalar(json, at)
	}
	if end = listEnd(json, at); end < 0 {
		return v, -1
	}
	return value{kind: kindList, text: json[at:end]}, end
}

// readScalar parses a JSON string, number or literal at the given offset. end is the offset after the value, or -1 if
// there is no valid scalar.
func readScalar(json string, at int) (v value, end int) {
	switch c := byteAt(json, at); {
	case c == '"':
		if end = closingQuote(json, at); end >= 0 {
			return stringValue(json[at+1 : end]), end + 1
		}
	case isDigit(c) || c == '-' || c == '+':
		if n, end := readInteger(json, at); end >= 0 {
			return numberValue(float64(n)), end
		}
		end = skip(json[:min(len(json), at+numberLenMax)], at, isNumberByte)
		if f, ok := parseNumber(json[at:end]); ok {
			return numberValue(f), end
		}
	default:
		word, v := wordAt(json, at)
		end = at + len(word)
		if word != "" && (end == len(json) || endsValue(byteAt(json, end))) {
			return v, end
		}
	}
	return v, -1
}

// endsValue reports whether c may follow a JSON value.
func endsValue(c byte) bool { return isSpace(c) || c == ',' || c == ']' || c == '}' }

// readInteger is the fast path of readScalar for a number of at most 15 digits and nothing else, which a float64 holds
// exactly. end is -1 for any other text.
func readInteger(json string, at int) (n int64, end int) {
	for end = at; end < at+15 && isDigit(byteAt(json, end)); end++ {
		n = 10*n + int64(json[end]-'0')
	}
	if end == at || isNumberByte(byteAt(json, end)) {
		return 0, -1
	}
	return n, end
}

// listEnd returns the end of a list of scalars and lists, or -1. It does not recur, so any depth is safe.
func listEnd(json string, at int) int {
	for depth := 0; ; at = skipSpaces(json, at+1) {
		// Each round consumes either the opening bracket of a nonempty list, or one value with the closing brackets and
		// the comma after it.
		if byteAt(json, at) == '[' {
			depth++
			next := skipSpaces(json, at+1)
			if byteAt(json, next) != ']' {
				continue
			}
			at = next
		} else if _, at = readScalar(json, at); at < 0 {
			return -1
		}

		for at = skipSpaces(json, at); byteAt(json, at) == ']'; at = skipSpaces(json, at+1) {
			depth--
			if depth == 0 {
				return at + 1
			}
		}
		if byteAt(json, at) != ',' {
			return -1
		}
	}
}

// eachMember calls f with the members of a list from readValue, until it returns false.
func eachMember(list string, f func(value) bool) {
	for at := skipSpaces(list, 1); at < len(list)-1; at = skipSpaces(list, at+1) {
		var v value
		if v, at = readValue(list, at); !f(v) {
			return
		}
		at = skipSpaces(list, at)
	}
}
