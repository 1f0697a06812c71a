package load

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"strconv"

	"github.com/laurocaetano/foxtail/resp/client"
)

// Reader counts replies of RESP2 rather than keeping them, so that the load
// generator takes little processor time from the server.
type Reader struct{ *bufio.Reader }

// NewReader reads from r.
func NewReader(r io.Reader) Reader { return Reader{bufio.NewReaderSize(r, 64<<10)} }

// Skip reads one reply. An error reply is returned as a client.ReplyError.
func (r Reader) Skip() error {
	var s scan
	for {
		if _, err := r.Peek(1); err != nil {
			return err
		}
		p, _ := r.Peek(r.Buffered()) // cannot fail for buffered bytes
		n, whole, err := s.next(p)
		r.Discard(n) // cannot fail for buffered bytes
		if whole || err != nil {
			return err
		}
	}
}

// scan is an incremental RESP2 parser that only finds where each reply ends. A reply may span several reads.
type scan struct {
	line []byte // incomplete line from the previous read
	skip int    // bytes of a string that are still to come
	more int    // values of an array that are still to come
}

// next consumes p up to the end of the current reply, or all of p if the reply is incomplete. It returns the number of
// bytes consumed and whether the reply is complete. An error reply is returned as a client.ReplyError.
func (s *scan) next(p []byte) (n int, whole bool, err error) {
	for n < len(p) {
		if s.skip == 0 {
			end := bytes.IndexByte(p[n:], '\n') + 1
			if end == 0 {
				s.line = append(s.line, p[n:]...)
				return len(p), false, nil
			}

			line := p[n : n+end]
			if len(s.line) > 0 {
				line = append(s.line, line...)
				s.line = line[:0]
			}
			n += end
			if err := s.head(line); err != nil {
				return n, false, err
			}
		}

		// s.skip counts the bytes left in a bulk string, and s.more counts the array elements after the current value.
		here := min(s.skip, len(p)-n)
		n, s.skip = n+here, s.skip-here
		switch {
		case s.skip > 0: // n is len(p)
		case s.more == 0:
			return n, true, nil
		default:
			s.more--
		}
	}
	return n, false, nil
}

// head parses the first line of a RESP value, and records how many bytes or elements follow.
func (s *scan) head(line []byte) error {
	if len(line) < 3 {
		return fmt.Errorf("a reply begins with %q", line)
	}
	text := line[1 : len(line)-2]
	switch line[0] {
	case '-':
		return client.ReplyError(text)
	case '+', ':':
		return nil
	}
	n, err := strconv.Atoi(string(text))
	switch {
	case err != nil || line[0] != '$' && line[0] != '*':
		return fmt.Errorf("a reply begins with %q", line)
	case n < 0: // null
	case line[0] == '$':
		s.skip = n + len("\r\n")
	default:
		s.more += n
	}
	return nil
}
