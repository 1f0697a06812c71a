package rest

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"math/bits"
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

	// A RESP command begins with the number of its arguments. The first arguments are therefore set aside, and a copy
	// of the reader counts any others, which are read twice.
	first := make([][]byte, 0, 16)
	for len(first) == 0 || len(first) < cap(first) && r.takes(',') {
		arg, ok := r.argument()
		if !ok {
			return nil, errJSON
		}
		first = append(first, arg)
	}
	n := len(first)
	for ahead := *r; ahead.takes(','); n++ {
		ahead.value()
	}

	to.begin(len(before) + n)
	to.add(before...)
	for i := range n {
		var arg []byte
		ok := i < len(first)
		if ok {
			arg = first[i]
		} else if r.takes(',') {
			arg, ok = r.argument()
		}
		switch {
		case !ok:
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

// argument consumes the next JSON value and returns it as a command argument. A string is unquoted, and any other value
// keeps its JSON text. The result ok is false for invalid JSON.
func (r *jsonReader) argument() (arg []byte, ok bool) {
	if r.takes('"') {
		arg, r.b, ok = unquote(r.b)
	} else {
		arg = r.value()
		ok = json.Valid(arg)
	}
	// An escape yields a whole character, so it cannot make invalid UTF-8 valid.
	return arg, ok && utf8.Valid(arg)
}

// isPlain marks the ASCII characters that need no escape in a JSON string.
var isPlain = func() (is [256]bool) {
	for c := ' '; c < utf8.RuneSelf; c++ {
		is[c] = c != '"' && c != '\\'
	}
	return is
}()

var unescaped = [256]byte{'"': '"', '\\': '\\', '/': '/', 'b': '\b', 'f': '\f', 'n': '\n', 'r': '\r', 't': '\t'}

// unquote replaces the escapes of a string in place. b begins after the opening quote, and rest after the closing one.
func unquote(b []byte) (text, rest []byte, ok bool) {
	const wordBytes = 8
	for from, to := 0, 0; from < len(b); {
		if from+wordBytes <= len(b) {
			word := binary.LittleEndian.Uint64(b[from:])
			special := specialBytes(word)
			if special == 0 {
				binary.LittleEndian.PutUint64(b[to:], word)
				from += wordBytes
				to += wordBytes
				continue
			}

			n := bits.TrailingZeros64(special) / 8
			if to+wordBytes <= from { // Otherwise the whole word would overwrite unread input.
				binary.LittleEndian.PutUint64(b[to:], word)
			} else {
				copy(b[to:], b[from:from+n])
			}
			from += n
			to += n
		}

		switch c := b[from]; {
		case c == '\\' && from+1 < len(b) && unescaped[b[from+1]] != 0:
			b[to] = unescaped[b[from+1]]
			from += 2
			to++
		case c == '"':
			return b[:to], b[from+1:], true
		case c != '\\' && c >= ' ':
			b[to] = c
			from++
			to++
		default:
			r, size := codeUnit(b[from:]), len(`\u0000`)
			if r < 0 {
				return nil, nil, false
			}
			if pair := utf16.DecodeRune(r, codeUnit(b[from+size:])); pair != utf8.RuneError {
				r, size = pair, 2*size
			}
			from += size
			to += utf8.EncodeRune(b[to:], r) // Half a pair becomes U+FFFD.
		}
	}
	return nil, nil, false
}

// specialBytes returns 0 if none of the eight bytes of word is a quote, a backslash or a control character. Otherwise
// the lowest bit of the result is in the lowest such byte.
func specialBytes(word uint64) uint64 {
	const each = 0x0101010101010101
	// A subtraction sets the top bit of an ASCII byte only if that byte, or a lower one, is less than the subtrahend.
	borrows := (word - ' '*each) | ((word ^ '"'*each) - each) | ((word ^ '\\'*each) - each)
	return borrows &^ word & (0x80 * each)
}

// codeUnit parses a \uXXXX escape at the start of b. It returns a negative value if there is no valid escape.
func codeUnit(b []byte) rune {
	if len(b) < 6 || b[0] != '\\' || b[1] != 'u' {
		return -1
	}
	return rune(hex(b[2])<<12 | hex(b[3])<<8 | hex(b[4])<<4 | hex(b[5]))
}
