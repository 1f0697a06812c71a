package wire

import (
	"bytes"
	"strconv"
)

// Scanner finds the end of a RESP reply that arrives in pieces. It does not validate its input, so the sender must be
// trusted.
type Scanner struct {
	at    int // the offset of the next byte to scan
	body  int // the length of the pending string, including its CRLF
	left  int // values still to come
	begun bool
}

// End returns the length of the reply that b begins with, or 0 if there is more to come. Until then, b must only grow.
func (s *Scanner) End(b []byte) int {
	if !s.begun {
		*s = Scanner{begun: true, left: 1}
	}
	for s.left > 0 || s.body > 0 {
		if s.body > 0 {
			if len(b)-s.at < s.body {
				return 0
			}
			s.at += s.body
			s.body = 0
			continue
		}
		n := bytes.IndexByte(b[s.at:], '\n')
		if n < 0 {
			return 0
		}
		s.head(b[s.at : s.at+n+1])
		s.at += n + 1
	}
	s.begun = false
	return s.at
}

// head parses the first line of a RESP value, and records how many bytes or nested values follow.
func (s *Scanner) head(line []byte) {
	s.left--
	size := 0
	switch line[0] {
	case '$', '=', '!', '*', '~', '>', '%', '|':
		size, _ = strconv.Atoi(string(bytes.TrimRight(line[1:], "\r\n")))
	}

	// The size counts the bytes of a string ($ = !) without its CRLF, elements (* ~ >) or pairs (% |). A negative size
	// means null.
	switch line[0] {
	case '$', '=', '!':
		if size >= 0 {
			s.body = size + 2
		}
	case '*', '~', '>':
		s.left += max(size, 0)
	case '%':
		s.left += 2 * size
	case '|': // attributes stand before a value
		s.left += 2*size + 1
	}
}
