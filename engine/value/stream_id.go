package value

import (
	"bytes"
	"math"
	"strconv"
)

// StreamID is the ID of an entry: a time in milliseconds, and a number for entries of the
// same time.
type StreamID struct {
	Ms, Seq uint64
}

var StreamIDMax = StreamID{math.MaxUint64, math.MaxUint64}

func (id StreamID) Before(other StreamID) bool {
	return id.Ms < other.Ms || id.Ms == other.Ms && id.Seq < other.Seq
}

func (id StreamID) IsZero() bool { return id == StreamID{} }

// Next returns the ID after this one; false if there is none.
func (id StreamID) Next() (StreamID, bool) {
	switch {
	case id.Seq < math.MaxUint64:
		return StreamID{id.Ms, id.Seq + 1}, true
	case id.Ms < math.MaxUint64:
		return StreamID{id.Ms + 1, 0}, true
	}
	return StreamID{}, false
}

// Prev returns the ID before this one; false if there is none.
func (id StreamID) Prev() (StreamID, bool) {
	switch {
	case id.Seq > 0:
		return StreamID{id.Ms, id.Seq - 1}, true
	case id.Ms > 0:
		return StreamID{id.Ms - 1, math.MaxUint64}, true
	}
	return StreamID{}, false
}

// Append appends the text of the ID.
func (id StreamID) Append(dst []byte) []byte {
	dst = strconv.AppendUint(dst, id.Ms, 10)
	dst = append(dst, '-')
	return strconv.AppendUint(dst, id.Seq, 10)
}

// streamIDTextMax is the length of the longest text that is parsed.
const streamIDTextMax = 127

// ParseStreamID parses a stream ID of the form "ms-seq" or "ms". The parameter missing is the sequence number to use
// if the text has none.
func ParseStreamID(b []byte, missing uint64) (StreamID, bool) {
	id, auto, ok := ParseAutoStreamID(b, missing)
	return id, ok && !auto
}

// ParseAutoStreamID parses a stream ID of the form "ms-seq", "ms" or "ms-*". auto is true for "ms-*". The parameter
// missing is the sequence number to use for "ms".
func ParseAutoStreamID(b []byte, missing uint64) (id StreamID, auto, ok bool) {
	if len(b) > streamIDTextMax {
		return id, false, false
	}
	b, _, _ = bytes.Cut(b, []byte{0}) // where C ends a string
	ms, seq, both := bytes.Cut(b, []byte("-"))
	if id.Ms, ok = parseUint(ms); !ok {
		return id, false, false
	}
	switch {
	case !both:
		id.Seq = missing
	case len(seq) == 1 && seq[0] == '*':
		return id, true, true
	default:
		id.Seq, ok = parseUint(seq)
	}
	return id, false, ok
}

// parseUint parses an unsigned number as strtoull does, which Redis uses here: with blanks,
// a sign or zeros before it. "-1" is refused, but "-01" wraps.
func parseUint(b []byte) (uint64, bool) {
	if n, ok := ParseInt(b); ok {
		return uint64(n), n >= 0
	}

	for len(b) > 0 && isSpace(b[0]) {
		b = b[1:]
	}
	if len(b) == 0 {
		return 0, false
	}
	return ParseCursor(b)
}

// isSpace reports whether c is white space for C's isspace.
func isSpace(c byte) bool { return c == ' ' || c >= '\t' && c <= '\r' }

// ParseLooseStreamID is ParseStreamID, but also takes "-" and "+", the least and the
// greatest ID.
func ParseLooseStreamID(b []byte, missing uint64) (StreamID, bool) {
	if s, _, _ := bytes.Cut(b, []byte{0}); len(b) <= streamIDTextMax && len(s) == 1 {
		switch s[0] {
		case '-':
			return StreamID{}, true
		case '+':
			return StreamIDMax, true
		}
	}
	return ParseStreamID(b, missing)
}
