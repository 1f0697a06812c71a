package rest

import (
	"encoding/base64"
	"unicode/utf8"
)

// encoder incrementally encodes the contents of a JSON string, with JSON escapes or as base64.
type encoder struct {
	base64   bool // encode as base64; otherwise invalid UTF-8 becomes U+FFFD
	replaced bool // an invalid byte has been replaced by U+FFFD

	rest [utf8.UTFMax]byte // an incomplete character or base64 group from the previous piece
	n    int
}

func (e *encoder) add(dst, p []byte) []byte {
	for ; e.n > 0 && len(p) > 0; p = p[1:] {
		e.rest[e.n] = p[0]
		dst = e.write(dst, e.rest[:e.n+1])
	}
	if len(p) == 0 {
		return dst
	}
	return e.write(dst, p)
}

// write appends the encoding of p to dst. It keeps an incomplete trailing character or base64 group for the next call.
func (e *encoder) write(dst, p []byte) []byte {
	n := len(p) / 3 * 3
	if e.base64 {
		dst = base64.StdEncoding.AppendEncode(dst, p[:n])
	} else {
		dst, n = e.escape(dst, p, false)
	}
	e.n = copy(e.rest[:], p[n:])
	return dst
}

// end finishes a string by appending the encoding of any buffered bytes to dst.
func (e *encoder) end(dst []byte) []byte {
	rest := e.rest[:e.n]
	e.n = 0
	if e.base64 {
		return base64.StdEncoding.AppendEncode(dst, rest)
	}
	dst, _ = e.escape(dst, rest, true)
	return dst
}

var escaped = [utf8.RuneSelf]byte{'"': '"', '\\': '\\', '\n': 'n', '\r': 'r', '\t': 't'}

// escape appends p to dst with JSON escapes, and returns the number of bytes consumed. Unless isLast is set, it leaves
// an incomplete UTF-8 character at the end unconsumed.
func (e *encoder) escape(dst, p []byte, isLast bool) (_ []byte, n int) {
	for n < len(p) {
		from := n
		for n < len(p) && isPlain[p[n]] {
			n++
		}
		dst = append(dst, p[from:n]...)
		if n == len(p) {
			break
		}

		c, size := p[n], 1
		switch {
		case c < utf8.RuneSelf && escaped[c] != 0:
			dst = append(dst, '\\', escaped[c])
		case c < utf8.RuneSelf:
			dst = append(dst, '\\', 'u', '0', '0', '0'+c>>4, "0123456789abcdef"[c&15])
		case !isLast && !utf8.FullRune(p[n:]):
			return dst, n
		default:
			var r rune
			r, size = utf8.DecodeRune(p[n:])
			dst = utf8.AppendRune(dst, r)
			// A size of 1 means an invalid byte, which has become U+FFFD.
			e.replaced = e.replaced || size == 1
		}
		n += size
	}
	return dst, n
}

// appendError appends the JSON object {"error": text} to dst.
func appendError(dst, text []byte) []byte {
	dst, _ = new(encoder).escape(append(dst, `{"error":"`...), text, true)
	return append(dst, `"}`...)
}
