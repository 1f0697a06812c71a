package wire

import (
	"math"

	"github.com/laurocaetano/foxtail/engine"
)

const (
	// inlineSizeMax bounds a line: an inline command, or a header.
	inlineSizeMax = 64 << 10
	// Before a client has authenticated it may send only small frames.
	unauthArgsMax = 10
	unauthBulkMax = 16 << 10
)

// ProtocolError is a request that breaks the protocol. Send Reply, then close the connection.
type ProtocolError struct{ Reply engine.Error }

func (e *ProtocolError) Error() string { return string(e.Reply) }

func protocolError(text string) error {
	return &ProtocolError{Reply: engine.Error("ERR Protocol error: " + text)}
}

var (
	errMultibulkLen    = protocolError("invalid multibulk length")
	errMultibulkString = protocolError("too big mbulk count string")
	errMultibulkUnauth = protocolError("unauthenticated multibulk length")
	errBulkLen         = protocolError("invalid bulk length")
	errBulkString      = protocolError("too big bulk count string")
	errBulkUnauth      = protocolError("unauthenticated bulk length")
	errInlineSize      = protocolError("too big inline request")
	errQuotes          = protocolError("unbalanced quotes in request")
)

// Next returns the arguments of the next complete command, at least one. It returns
// nil when more bytes are needed, and a *ProtocolError when the connection must be
// closed. The arguments are valid until the next call of Next or Space on any Input
// of the same Scratch; their bytes may be overwritten, except in a Blob, but not appended to.
// Commands without arguments (*0, *-1, empty lines) are skipped. At the end of a command that
// was discarded, Next returns only its name, and ErrDiscarded.
func (in *Input) Next(authenticated bool) ([][]byte, error) {
	// The fast path takes a complete command with a one-digit count, whose header "*N\r\n" has 4 bytes.
	if n := shortCount(in.buf, in.pos); n > 0 && in.takesShort() {
		if args, end := splitShort(in.slots(), in.buf, in.pos+4, n); end > 0 {
			in.consume(end)
			return args, nil
		}
	}

	for in.err == nil && in.pos < len(in.buf) {
		if in.discarded != nil {
			return in.skip(authenticated)
		}

		var args [][]byte
		var complete bool
		if in.left > 0 || in.buf[in.pos] == '*' {
			args, complete = in.multibulk(authenticated)
		} else {
			args, complete = in.inline()
		}
		if !complete {
			break
		}

		in.consume(in.pos)
		if in.blobs.size > 0 {
			in.size += in.blobs.finish()
		}
		if len(args) > 0 {
			return args, nil
		}
	}
	return nil, in.err
}

// multibulk continues the frame at head. If the frame is complete, one pass checks
// and splits it. If it arrives in pieces, only a position is kept in between, and it
// is split when it is complete.
func (in *Input) multibulk(authenticated bool) (args [][]byte, complete bool) {
	resumed := in.left > 0
	if !resumed {
		n, ok := in.header(errMultibulkString)
		if !ok {
			if in.err == errNumber {
				in.err = errMultibulkLen
			}
			return nil, false
		}

		switch {
		case n > math.MaxInt32:
			in.err = errMultibulkLen
			return nil, false
		case n > unauthArgsMax && !authenticated:
			in.err = errMultibulkUnauth
			return nil, false
		case n <= 0:
			return nil, true
		}
		in.args = int(n)
		in.left = int(n)
	}

	args = in.slots()
	buf := in.buf
	for in.left > 0 {
		// in.bulk is the size of the current argument without the 2 bytes of CRLF, or -1 before the argument's header.
		if in.bulk < 0 && !in.bulkHeader(authenticated) {
			in.shared.args = args[:0]
			return nil, false
		}
		end := in.pos + in.bulk
		if end+2 > len(buf) {
			in.shared.args = args[:0]
			return nil, false
		}

		if !resumed {
			args = append(args, buf[in.pos:end:end])
		}
		in.pos = end + 2
		in.bulk = -1
		in.left--
	}

	if resumed {
		return in.splitResumed(args), true
	}
	in.shared.args = args
	return args, true
}

// splitResumed returns the arguments of a complete frame that has arrived in pieces.
func (in *Input) splitResumed(slots [][]byte) [][]byte {
	from := splitFrame{}
	frame := in.buf[in.head:in.pos]
	if in.blobs.ahead != nil {
		from, in.blobs.ahead = *in.blobs.ahead, nil
	} else if in.blobs.size == 0 && in.args <= argsKept { // Otherwise the shared slots would keep large buffers alive.
		in.shared.args = in.blobs.cut(splitFrame{args: slots}, frame, in.args).args
		return in.shared.args
	}
	return in.blobs.cut(from, frame, in.args).args
}

// slots returns the shared argument slice with length 0. If a huge command has enlarged the slice, a small slice
// replaces it.
func (in *Input) slots() [][]byte {
	s := in.shared
	if cap(s.args) > argsKept {
		s.args = make([][]byte, 0, 64)
	}
	return s.args[:0]
}

// bulkHeader reads the header of the argument at pos.
func (in *Input) bulkHeader(authenticated bool) bool {
	if in.pos >= len(in.buf) {
		return false
	}
	n, ok := in.header(errBulkString)
	if !ok {
		if in.err == errNumber {
			in.err = errBulkLen
		}
		return false
	}
	switch {
	case n < 0 || n > in.shared.Limits.BulkSizeMax:
		in.err = errBulkLen
		return false
	case n > unauthBulkMax && !authenticated:
		in.err = errBulkUnauth
		return false
	}
	in.bulk = int(n)
	return true
}

// errNumber means that a RESP header does not contain a valid number. The caller of header replaces it with the
// specific error for an array or a bulk string.
var errNumber = protocolError("invalid length")

// header reads "*N\r\n" or "$N\r\n" at pos and moves past it. As in Redis, the
// line ends at CR, and any byte may follow. REQUIRES: pos < len(buf).
func (in *Input) header(tooLong error) (n int64, ok bool) {
	buf := in.buf
	want := byte('*')
	if in.left > 0 {
		want = '$'
	}

	i := in.pos + 1
	// Nearly every header has at most nine digits and is there in full.
	if buf[in.pos] == want {
		for stop := min(len(buf), in.pos+10); i < stop; i++ {
			c := buf[i] - '0'
			if c > 9 {
				break
			}
			n = n*10 + int64(c)
		}
		// The line must be complete, and the number must have at least one digit and no leading zero.
		if i+1 < len(buf) && buf[i] == '\r' && i > in.pos+1 && (buf[in.pos+1] != '0' || i == in.pos+2) {
			in.pos = i + 2
			return n, true
		}
	}
	return in.headerSlow(want, tooLong)
}

// headerSlow parses a RESP length header in the rare cases that header does not handle: incomplete lines, signs and
// errors.
func (in *Input) headerSlow(want byte, tooLong error) (n int64, ok bool) {
	end, found, long := in.line('\r')
	if long {
		in.err = tooLong
	}
	if !found || end+2 > len(in.buf) {
		return 0, false
	}

	if c := in.buf[in.pos]; c != want {
		// The error reply quotes the byte, and must remain a single line.
		if c == '\r' || c == '\n' {
			c = ' '
		}
		in.err = protocolError("expected '$', got '" + string([]byte{c}) + "'")
		return 0, false
	}

	n, ok = parseInt(in.buf[in.pos+1 : end])
	if !ok {
		in.err = errNumber
		return 0, false
	}
	in.pos = end + 2
	in.scan = in.pos
	return n, true
}

// inline parses the line at pos as an inline command, which is plain text instead of a RESP array.
func (in *Input) inline() (args [][]byte, complete bool) {
	end, found, long := in.line('\n')
	if long {
		in.err = errInlineSize
	}
	if !found {
		return nil, false
	}
	line := in.buf[in.pos:end]
	if n := len(line); n > 0 && line[n-1] == '\r' {
		line = line[:n-1]
	}
	args, ok := SplitArgs(line, in.slots())
	if !ok {
		in.err = errQuotes
		return nil, false
	}
	in.shared.args = args
	in.pos = end + 1
	return args, true
}

// length reads the number of a valid header at i and returns where it ends.
func length(frame []byte, i int) (n, next int) {
	for i++; frame[i] != '\r'; i++ {
		n = n*10 + int(frame[i]-'0')
	}
	return n, i + 2
}

// parseInt reads a decimal as strictly as Redis does: no plus sign, no leading
// zero, no minus zero, nothing around it.
func parseInt(b []byte) (int64, bool) {
	negative := len(b) > 0 && b[0] == '-'
	digits := b
	if negative {
		digits = b[1:]
	}

	// An int64 has at most 19 digits, and 19 digits cannot overflow the uint64 below.
	if len(digits) == 0 || len(digits) > 19 {
		return 0, false
	}
	if digits[0] == '0' {
		return 0, len(b) == 1
	}

	var u uint64
	for _, c := range digits {
		if c < '0' || c > '9' {
			return 0, false
		}
		u = u*10 + uint64(c-'0')
	}

	switch {
	case negative && u == 1<<63:
		return math.MinInt64, true
	case u > math.MaxInt64:
		return 0, false
	case negative:
		return -int64(u), true
	}
	return int64(u), true
}
