package rest

import (
	"bytes"
	"encoding/json"
	"unicode/utf16"
	"unicode/utf8"
)

// jsonReader translates commands from JSON into the Redis protocol. It avoids decoding with encoding/json, which takes
// 20 ms per megabyte.
type jsonReader struct {
	b      []byte // the unread input; strings are unescaped in place
	limits Limits
}

const (
	errJSON     fault = `ERR failed to parse the body: a command is an array in JSON, such as ["SET", "key", "value"]`
	errCommands fault = "ERR failed to parse the body: expected an array of commands, such as [[\"GET\", \"a\"], " +
		"[\"PING\"]]"
	errEmpty fault = "ERR empty command"
	errLong  fault = "ERR an argument is longer than proto-max-bulk-len"
	errMany  fault = "ERR the commands are larger than client-query-buffer-limit"
)

func isBlank(c byte) bool { return c == ' ' || c == '\n' || c == '\t' || c == '\r' }

// takes skips white space, and then consumes c if it is the next byte. It reports whether c was consumed.
func (r *jsonReader) takes(c byte) bool {
	r.skipBlanks()
	if len(r.b) == 0 || r.b[0] != c {
		return false
	}
	r.b = r.b[1:]
	return true
}

func (r *jsonReader) skipBlanks() {
	for len(r.b) > 0 && isBlank(r.b[0]) {
		r.b = r.b[1:]
	}
}

func (r *jsonReader) isAtEnd() bool {
	r.skipBlanks()
	return len(r.b) == 0
}

// command parses one JSON array as a command, appends it to the buffer, and returns the command's name. The words in
// the argument before, such as a ONCE prefix, are put in front of the command.
func (r *jsonReader) command(to *commands, before [][]byte) (name []byte, f fault) {
	if !r.takes('[') {
		return nil, errJSON
	}
	if r.takes(']') {
		return nil, errEmpty
	}

	// A RESP command begins with the number of its arguments, so a copy of the reader counts them first.
	n := 0
	for ahead, more := *r, true; more; more = ahead.takes(',') {
		ahead.value()
		n++
	}

	to.begin(len(before) + n)
	to.add(before...)
	for i := range n {
		arg, ok := argument(r.value())
		switch {
		case !ok || !r.takes(',') && i < n-1:
			return nil, errJSON
		case int64(len(arg)) > r.limits.Argument:
			return nil, errLong
		case int64(to.len()+len(arg)) > r.limits.Request:
			return nil, errMany
		case i == 0:
			name = arg
		}
		to.add(arg)
	}

	if !r.takes(']') {
		return nil, errJSON
	}
	return name, ""
}

// value consumes the next JSON value and returns its raw text. The caller must validate the text.
func (r *jsonReader) value() []byte {
	r.skipBlanks()
	n := 0
	depth := 0
scan:
	for ; n < len(r.b); n++ {
		switch c := r.b[n]; {
		case c == '"':
			n += stringSize(r.b[n:]) - 1
		case c == '[' || c == '{':
			depth++
			continue
		case depth == 0 && (c == ',' || c == ']' || isBlank(c)):
			break scan
		case c == ']' || c == '}':
			depth--
		default:
			continue
		}
		// Only a closing quote or bracket gets here. At the top level, that byte is the last byte of the value.
		if depth <= 0 {
			n++
			break
		}
	}

	v := r.b[:n]
	r.b = r.b[n:]
	return v
}

// stringSize returns the size of the string that b begins with, with its quotes; len(b) if it does not end.
func stringSize(b []byte) int {
	for at := 1; at < len(b); {
		i := bytes.IndexByte(b[at:min(len(b), at+pieceMax)], '"')
		if i < 0 {
			at += pieceMax
			continue
		}
		at += i + 1

		// The quote at b[at-1] is escaped if an odd number of backslashes precedes it.
		slashes := 0
		for b[at-2-slashes] == '\\' {
			slashes++
		}
		if slashes%2 == 0 {
			return at
		}
	}
	return len(b)
}

// argument converts a JSON value into a command argument. A string is unquoted, and any other value keeps its JSON
// text. The result ok is false for invalid JSON.
func argument(v []byte) (_ []byte, ok bool) {
	if len(v) < 2 || v[0] != '"' {
		return v, json.Valid(v) && utf8.Valid(v)
	}
	text := v[1 : len(v)-1]
	n := 0
	for n < len(text) && isPlain[text[n]] {
		n++
	}
	if n < len(text) {
		text, ok = unquote(text, n)
		return text, ok && v[len(v)-1] == '"'
	}
	return text, v[len(v)-1] == '"'
}

// isPlain marks the ASCII characters that need no escape in a JSON string.
var isPlain = func() (is [256]bool) {
	for c := ' '; c < utf8.RuneSelf; c++ {
		is[c] = c != '"' && c != '\\'
	}
	return is
}()

var unescaped = [256]byte{'"': '"', '\\': '\\', '/': '/', 'b': '\b', 'f': '\f', 'n': '\n', 'r': '\r', 't': '\t'}

// unquote replaces the escapes of a string from an offset on, in place.
func unquote(b []byte, from int) (_ []byte, ok bool) {
	out := b[:from]
	for b = b[from:]; len(b) > 0; {
		c, size := b[0], 1
		switch {
		case isPlain[c]:
			out = append(out, c)
		case c >= utf8.RuneSelf:
			// For a byte outside ASCII, a size of 1 means invalid UTF-8.
			if _, size = utf8.DecodeRune(b); size == 1 {
				return nil, false
			}
			out = append(out, b[:size]...)
		case c == '\\' && len(b) > 1 && unescaped[b[1]] != 0:
			out, size = append(out, unescaped[b[1]]), 2
		default:
			r := codeUnit(b)
			size = len(`\u0000`)
			if r < 0 {
				return nil, false
			}
			if pair := utf16.DecodeRune(r, codeUnit(b[size:])); pair != utf8.RuneError {
				r, size = pair, 2*size
			}
			out = utf8.AppendRune(out, r) // half a pair becomes U+FFFD
		}
		b = b[size:]
	}
	return out, true
}

// codeUnit parses a \uXXXX escape at the start of b. It returns a negative value if there is no valid escape.
func codeUnit(b []byte) rune {
	if len(b) < 6 || b[0] != '\\' || b[1] != 'u' {
		return -1
	}
	return rune(hex(b[2])<<12 | hex(b[3])<<8 | hex(b[4])<<4 | hex(b[5]))
}
