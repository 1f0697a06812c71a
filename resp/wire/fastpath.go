package wire

// Nearly every command is short and arrives complete. This file parses such commands in a single pass without saving
// state. Unusual and malformed requests are left to the general parser in parser.go.

const (
	shortArgsMax = 9    // the most arguments on the fast path, so the count has one digit
	shortSizeMax = 9999 // the longest argument on the fast path; below the limit for unauthenticated clients

	// ShortMax is an upper bound on the encoded size of a command in a Series.
	ShortMax = shortArgsMax * (shortSizeMax + 16)
)

// shortCount returns the argument count of the request at offset i if the count has one digit, and otherwise 0.
func shortCount(buf []byte, i int) int {
	if len(buf)-i < 4 || buf[i] != '*' || buf[i+2] != '\r' || buf[i+1]-'0' > shortArgsMax {
		return 0
	}
	return int(buf[i+1] - '0')
}

// splitShort parses n bulk strings from offset i, appends them to args, and returns the offset after them. end is 0 if
// any of them is incomplete, malformed or longer than shortSizeMax.
func splitShort(args [][]byte, buf []byte, i, n int) (_ [][]byte, end int) {
	for ; n > 0; n-- {
		if len(buf)-i < len("$0\r\n\r\n") {
			return args, 0
		}

		// The size has one to four digits, a to d. Subtraction of bytes wraps around, so any other character yields a
		// value above 9.
		h := (*[6]byte)(buf[i:])
		a, b, c, d := int(h[1]-'0'), int(h[2]-'0'), int(h[3]-'0'), int(h[4]-'0')
		var size int
		switch {
		case h[0] != '$' || a > 9:
			return args, 0
		case h[2] == '\r':
			size, i = a, i+4
		case a == 0 || b > 9:
			return args, 0
		case h[3] == '\r':
			size, i = a*10+b, i+5
		case c <= 9 && h[4] == '\r':
			size, i = a*100+b*10+c, i+6
		case c <= 9 && d <= 9 && h[5] == '\r':
			size, i = a*1000+b*100+c*10+d, i+7
		default:
			return args, 0
		}

		if i+size+2 > len(buf) {
			return args, 0
		}
		args = append(args, buf[i:i+size:i+size])
		i += size + 2
	}
	return args, i
}

// takesShort reports whether the fast path may parse the next request: the parser is between requests, has seen no
// error, and proto-max-bulk-len allows arguments of shortSizeMax bytes.
func (in *Input) takesShort() bool {
	return in.left == 0 && in.err == nil && in.shared.Limits.BulkSizeMax >= shortSizeMax
}

// consume marks the input up to the offset end as parsed, and records the size of the command.
func (in *Input) consume(end int) { in.size, in.head, in.pos, in.scan = end-in.head, end, end, end }

// FirstKey returns the argument after the command name in the request at the start of p, which is usually a key. It
// returns nil if the fast path cannot parse that far.
func FirstKey(p []byte) []byte {
	var two [2][]byte
	if shortCount(p, 0) >= len(two) {
		if args, end := splitShort(two[:0], p, 4, len(two)); end > 0 {
			return args[1]
		}
	}
	return nil
}

// Series is a run of consecutive short commands in a pipeline that have the same name and the same number of
// arguments.
type Series struct {
	head []byte // the common encoded prefix: the argument count and the command name
	n    int    // the number of arguments per command, including the name
	args [][]byte
	ends []int
}

// BeginSeries reports whether the next buffered command has the same name and argument count as args, which Next has
// just returned. If so, it prepares s for Peek.
func (in *Input) BeginSeries(s *Series, args [][]byte) bool {
	if in.size >= BlobMin { // the buffer may hold only a part of the command
		return false
	}
	frame := in.buf[in.head-in.size : in.head]
	size := len("*1\r\n$1\r\n\r\n") + len(args[0])
	if len(args[0]) > 9 {
		size++
	}
	if size > min(len(frame), in.framed()) || string(frame[:size]) != string(in.buf[in.head:][:size]) {
		return false
	}
	s.head = frame[:size]
	s.n = len(args)
	return shortCount(frame, 0) == len(args) && len(args[0]) < 100 && in.takesShort()
}

// Peek parses the next commands of the series without consuming them, and returns their number, which the parameter
// most limits. Their arguments are valid until the next call of Next or Space.
func (in *Input) Peek(s *Series, most int) int {
	buf := in.buf
	at := in.head
	head := s.head
	args := s.args[:0]
	ends := s.ends[:0]
	for len(ends) < most && len(buf)-at >= len(head) && string(buf[at:][:len(head)]) == string(head) {
		if args, at = splitShort(args, buf, at+4, s.n); at == 0 {
			break
		}
		ends = append(ends, at)
	}
	s.args = args
	s.ends = ends
	return len(ends)
}

// Args returns the arguments of command i of those that Peek has found.
func (s *Series) Args(i int) [][]byte { return s.args[i*s.n : (i+1)*s.n : (i+1)*s.n] }

// Take consumes the i-th command that Peek found and returns its arguments. The commands must be taken in order.
func (in *Input) Take(s *Series, i int) [][]byte {
	in.consume(s.ends[i])
	return s.Args(i)
}

// End clears the series' references to the input buffer, so that the buffer can be freed.
func (s *Series) End() {
	clear(s.args[:cap(s.args)])
	s.head = nil
}
