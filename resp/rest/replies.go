package rest

import (
	"bytes"

	number "github.com/laurocaetano/foxtail/engine/value"
)

// value is the parsed first line of a RESP2 reply or array element.
type value struct {
	kind  byte   // the RESP type byte
	line  []byte // the line after the type byte; truncated for a long error
	n     int64  // the integer or length in the line; -1 for a status or an error
	depth int    // the number of enclosing arrays
	index int    // the position in the innermost array
}

func (v *value) isNull() bool { return (v.kind == '$' || v.kind == '*') && v.n < 0 }

// sink receives the events of the streaming reply parser. Each reply or element starts with a call of value. A string
// or status continues with calls of text and ends with textEnd. An array continues with its elements and ends with
// arrayEnd.
type sink interface {
	value(v *value)
	text(p []byte)
	textEnd()
	arrayEnd(depth int)
}

// lineMax is how many bytes of an incomplete reply line are buffered before the line is passed to the sink.
const lineMax = 64 << 10

// replyReader parses RESP2 replies incrementally. It does not validate them, because they come from this server's own
// session.
type replyReader struct {
	v      value
	line   []byte // the buffered start of an incomplete line
	inLine bool   // the parser is inside a line longer than lineMax
	left   int64  // bytes of a string to come, with its CR LF
	open   []array
}

type array struct{ size, next int }

// read parses p up to the end of one reply at most. It returns the number of bytes consumed, and whether the reply is
// complete.
func (r *replyReader) read(p []byte, to sink) (n int, ended bool) {
	for n < len(p) && !ended {
		var size int
		var whole bool
		switch {
		case r.left > 0:
			// r.left counts the rest of a bulk string including its CRLF, and these 2 bytes are not part of the text.
			size = int(min(r.left, int64(len(p)-n)))
			to.text(p[n : n+int(max(0, min(r.left-2, int64(size))))])
			r.left -= int64(size)
			if r.left == 0 {
				whole = true
				to.textEnd()
			}
		case r.inLine:
			size, whole = r.restOfLine(p[n:], to)
		default:
			size, whole = r.beginValue(p[n:], to)
		}
		n += size
		ended = whole && r.close(to)
	}
	return n, ended
}

// beginValue parses the first line of a value. It returns the number of bytes consumed, and whether that line
// completes the value.
func (r *replyReader) beginValue(p []byte, to sink) (n int, whole bool) {
	line, _, ends := bytes.Cut(p, []byte("\n"))
	n = len(line)
	if ends {
		n++
	}
	// r.line collects a line that arrives in pieces. From lineMax on, the value begins without the end of its line, and
	// restOfLine reads the remainder.
	if len(r.line) > 0 || !ends {
		if r.line = append(r.line, line...); !ends && len(r.line) < lineMax {
			return n, false
		}
		line, r.line = r.line, nil
	}

	v := &r.v
	*v = value{kind: line[0], line: bytes.TrimSuffix(line[1:], []byte("\r")), n: -1, depth: len(r.open)}
	if v.depth > 0 {
		v.index = r.open[v.depth-1].next
	}
	if v.kind != '+' && v.kind != '-' {
		v.n, _ = number.ParseInt(v.line)
	}
	to.value(v)

	text := v.line
	v.line = nil
	r.inLine = !ends
	switch {
	case v.kind == '+':
		to.text(text)
		if ends {
			to.textEnd()
		}
	case v.kind == '$' && v.n >= 0:
		r.left = v.n + 2
		return n, false
	case v.kind == '*' && v.n > 0:
		r.open = append(r.open, array{size: int(v.n)})
		return n, false
	case v.kind == '*' && v.n == 0:
		to.arrayEnd(v.depth)
	}
	return n, ends
}

func (r *replyReader) restOfLine(p []byte, to sink) (n int, whole bool) {
	line, _, ends := bytes.Cut(p, []byte("\n"))
	r.inLine = !ends
	if r.v.kind == '+' {
		to.text(bytes.TrimSuffix(line, []byte("\r")))
		if ends {
			to.textEnd()
		}
	}
	if ends {
		return len(line) + 1, true
	}
	return len(line), false
}

// close ends the arrays whose last element has come, and reports whether that ends the reply.
func (r *replyReader) close(to sink) bool {
	for n := len(r.open); n > 0; n-- {
		if a := &r.open[n-1]; a.next+1 < a.size {
			a.next++
			return false
		}
		r.open = r.open[:n-1]
		to.arrayEnd(n - 1)
	}
	return true
}

// isBetween reports whether the parser is between replies, with no reply partly read.
func (r *replyReader) isBetween() bool {
	return len(r.line) == 0 && !r.inLine && r.left == 0 && len(r.open) == 0
}
