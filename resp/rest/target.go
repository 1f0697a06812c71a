package rest

import (
	"bytes"
	"strings"

	"github.com/laurocaetano/foxtail/engine"
)

var rootPath = []byte("/")

// parseTarget reads a target in origin form (/get/k), absolute form (http://host/get/k) or asterisk form.
func (h *head) parseTarget(target []byte) fault {
	for i, c := range target {
		isForbidden := c <= ' ' || c == 0x7f || c == '#'
		isBrokenEscape := c == '%' && !isEscape(target[i:])
		if isForbidden || isBrokenEscape {
			return malformed("the path has a character that must be written as % and two hexadecimal digits")
		}
	}

	h.path, h.query, _ = bytes.Cut(target, []byte("?"))
	if len(h.path) > 0 && h.path[0] == '/' {
		return ""
	}
	if string(target) == "*" && h.is("OPTIONS") {
		h.path = rootPath
		return ""
	}

	scheme, rest, _ := bytes.Cut(h.path, []byte("://"))
	if !engine.EqualFold(scheme, "http") && !engine.EqualFold(scheme, "https") {
		return malformed("the target does not begin with /, http:// or https://")
	}
	h.scheme, h.host, h.path = scheme, rest, rootPath
	if i := bytes.IndexByte(rest, '/'); i >= 0 {
		h.host, h.path = rest[:i], rest[i:]
	}
	if len(h.host) == 0 || h.host[0] == ':' || !isAuthority(h.host) {
		return malformed("the target must have a host, and no user name")
	}
	return ""
}

func isEscape(b []byte) bool { return len(b) > 2 && hex(b[1])|hex(b[2]) >= 0 }

// isAuthority reports whether b is a host, which may be empty, with an optional port (RFC 3986, 3.2).
func isAuthority(b []byte) bool {
	if i := bytes.LastIndexByte(b, ':'); i >= 0 && isDigits(b[i+1:]) {
		b = b[:i]
	}
	inBrackets := len(b) > 2 && b[0] == '[' && b[len(b)-1] == ']'
	if inBrackets {
		b = b[1 : len(b)-1]
	}

	for i, c := range b {
		switch {
		case c-'0' <= 9, (c|0x20)-'a' <= 'z'-'a', c == '.': // a digit, a letter of either case, or a dot
		case inBrackets && (c == ':' || c == '%'): // part of an IPv6 address with an optional zone
		case c == '%' && isEscape(b[i:]):
		case strings.IndexByte("-_~!$&'()*+,;=", c) < 0:
			return false
		}
	}
	return true
}

// unescape appends the percent-decoded form of b to dst. In a query, it also decodes + as a space.
func unescape(dst, b []byte, inQuery bool) []byte {
	for i := 0; i < len(b); i++ {
		switch c := b[i]; {
		case c == '%':
			dst = append(dst, byte(hex(b[i+1])<<4|hex(b[i+2])))
			i += 2
		case c == '+' && inQuery:
			dst = append(dst, ' ')
		default:
			dst = append(dst, c)
		}
	}
	return dst
}

// parameter is one query parameter, still percent-encoded.
type parameter struct {
	name, value []byte
	hasValue    bool
}

// nextParameter returns the first non-empty parameter of a query string, and the rest of the query. It returns false
// if no parameter is left.
func nextParameter(query []byte) (p parameter, rest []byte, ok bool) {
	for len(query) > 0 {
		var piece []byte
		if piece, query, _ = bytes.Cut(query, []byte("&")); len(piece) > 0 {
			p.name, p.value, p.hasValue = bytes.Cut(piece, []byte("="))
			return p, query, true
		}
	}
	return p, nil, false
}
