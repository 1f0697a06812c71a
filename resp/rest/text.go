package rest

import (
	"encoding/base64"
	"unicode/utf8"
)

// encoder writes a string that comes in pieces, for between the quotes of JSON.
type encoder struct {
	base64   bool // else bytes that are no UTF-8 become U+FFFD
	replaced bool // that has happened

	rest [utf8.UTFMax]byte // of the last piece, which can't be written alone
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

// write writes as much as it can, and keeps the rest.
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

// end writes the rest.
func (e *encoder) end(dst []byte) []byte {
	rest := e.rest[:e.n]
	if e.n = 0; e.base64 {
		return base64.StdEncoding.AppendEncode(dst, rest)
	}
	dst, _ = e.escape(dst, rest, true)
	return dst
}

var escaped = [utf8.RuneSelf]byte{'"': '"', '\\': '\\', '\n': 'n', '\r': 'r', '\t': 't'}

// escape appends n bytes of p: all, or all but the beginning of a character if more may follow.
func (e *encoder) escape(dst, p []byte, isLast bool) (_ []byte, n int) {
	for n < len(p) {
		from := n
		for n < len(p) && isPlain[p[n]] {
			n++
		}
		if dst = append(dst, p[from:n]...); n == len(p) {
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
			dst, e.replaced = utf8.AppendRune(dst, r), e.replaced || size == 1
		}
		n += size
	}
	return dst, n
}

// appendError appends an error as an object.
func appendError(dst, text []byte) []byte {
	dst, _ = new(encoder).escape(append(dst, `{"error":"`...), text, true)
	return append(dst, `"}`...)
}
