package rest

import (
	"bytes"

	number "github.com/laurocaetano/foxtail/engine/value"
)

// value is the beginning of a reply in RESP2, or of an element of one.
type value struct {
	kind  byte   // its first byte
	line  []byte // what follows that. Of a long error it is the beginning.
	n     int64  // the number in line; for a status -1
	depth int    // in how many arrays it is
	index int    // in the innermost of these
}

func (v *value) isNull() bool { return (v.kind == '$' || v.kind == '*') && v.n < 0 }

// sink gets replies in their order. The bytes of a string or a status follow its value, and then textEnd. The elements
// of an array follow it, and then arrayEnd with its depth.
type sink interface {
	value(v *value)
	text(p []byte)
	textEnd()
	arrayEnd(depth int)
}

// lineMax is how much of a line is gathered before its value is handed on.
const lineMax = 64 << 10

// replyReader reads replies that come in pieces. It trusts the session.
type replyReader struct {
	v      value
	line   []byte // the beginning of one
	inLine bool   // the rest of a long one comes
	left   int64  // bytes of a string to come, with its CR LF
	open   []array
}

type array struct{ size, next int }

// read reads to the end of p or of a reply, and returns how much that is.
func (r *replyReader) read(p []byte, to sink) (n int, ended bool) {
	for n < len(p) && !ended {
		var size int
		var whole bool
		switch {
		case r.left > 0:
			size = int(min(r.left, int64(len(p)-n)))
			to.text(p[n : n+int(max(0, min(r.left-2, int64(size))))])
			if r.left -= int64(size); r.left == 0 {
				whole = true
				to.textEnd()
			}
		case r.inLine:
			size, whole = r.restOfLine(p[n:], to)
		default:
			size, whole = r.beginValue(p[n:], to)
		}
		n, ended = n+size, whole && r.close(to)
	}
	return n, ended
}

// beginValue reads a line. whole: the value ends with it.
func (r *replyReader) beginValue(p []byte, to sink) (n int, whole bool) {
	line, _, ends := bytes.Cut(p, []byte("\n"))
	if n = len(line); ends {
		n++
	}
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
	switch v.line, r.inLine = nil, !ends; {
	case v.kind == '+':
		if to.text(text); ends {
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
	if r.inLine = !ends; r.v.kind == '+' {
		if to.text(bytes.TrimSuffix(line, []byte("\r"))); ends {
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

// isBetween reports whether no reply has begun that has not ended.
func (r *replyReader) isBetween() bool {
	return len(r.line) == 0 && !r.inLine && r.left == 0 && len(r.open) == 0
}
