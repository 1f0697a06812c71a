package stream

import (
	"bytes"
	"io"
	"strconv"
)

// Relay reads one reply of another node piece by piece. Unlike wire.Scanner, it needs no earlier piece to find the end
// of the reply. It trusts the sender.
type Relay struct {
	from   io.Reader
	input  []byte // received, and not returned yet
	buffer []byte

	line   []byte // the beginning of an incomplete line
	body   int    // the missing bytes of a string, with its line end
	values int    // the missing values
}

// headerMax is enough of a line for a type and a length.
const headerMax = 32

// NewRelay returns a relay for the reply that begins with input. from must return 0 bytes instead of blocking.
func NewRelay(input []byte, from io.Reader) *Relay {
	return &Relay{from: from, input: input, buffer: make([]byte, PieceBytes), values: 1}
}

// IsComplete reports whether Next has returned the last piece.
func (r *Relay) IsComplete() bool { return r.values == 0 && r.body == 0 }

// Rest returns the input behind a complete reply.
func (r *Relay) Rest() []byte { return r.input }

// Next returns the next piece, which is valid until the next call. The piece is empty if no input has arrived.
func (r *Relay) Next() (piece []byte, err error) {
	if len(r.input) == 0 {
		n, err := r.from.Read(r.buffer)
		if err != nil {
			return nil, err
		}
		r.input = r.buffer[:n]
	}
	piece = r.input[:min(len(r.input), PieceBytes)]
	n := 0
	for n < len(piece) && !r.IsComplete() {
		n += r.scan(piece[n:])
	}
	r.input = r.input[n:]
	return piece[:n], nil
}

// scan consumes the part of p that belongs to the current line or string, and returns its length.
func (r *Relay) scan(p []byte) int {
	if n := min(r.body, len(p)); n > 0 {
		r.body -= n
		return n
	}

	line, _, isWhole := bytes.Cut(p, lineEnd[1:])
	r.line = append(r.line, line[:min(len(line), headerMax-len(r.line))]...)
	if !isWhole {
		return len(p)
	}

	// r.values counts the values that the reply still lacks. The line begins one value, and may announce the bytes of a
	// string ($ = !), elements (* ~ >) or pairs (% |). A negative length means null.
	r.values--
	switch r.line[0] {
	case '$', '=', '!':
		if n := r.length(); n >= 0 {
			r.body = n + len(lineEnd)
		}
	case '*', '~', '>':
		r.values += max(r.length(), 0)
	case '%':
		r.values += 2 * r.length()
	case '|': // Attributes precede a value.
		r.values += 2*r.length() + 1
	}
	r.line = r.line[:0]
	return len(line) + 1
}

func (r *Relay) length() int {
	n, _ := strconv.Atoi(string(r.line[1 : len(r.line)-1])) // A wire.Writer has written the number.
	return n
}
