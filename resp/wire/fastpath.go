package wire

// Nearly every command is short, and arrives whole. Such a one is split in a single pass that keeps no positions.
// Whatever is unusual about a frame, errors too, is left to the parser of parser.go.

const (
	shortArgsMax = 9    // of a short command: one digit
	shortSizeMax = 9999 // of each of them; no limit for a client that has not authenticated is lower

	// ShortMax is above the size of any command of a Series.
	ShortMax = shortArgsMax * (shortSizeMax + 16)
)

// shortCount returns the number of arguments of the frame at i, if they are few; else 0.
func shortCount(buf []byte, i int) int {
	if len(buf)-i < 4 || buf[i] != '*' || buf[i+2] != '\r' || buf[i+1]-'0' > shortArgsMax {
		return 0
	}
	return int(buf[i+1] - '0')
}

// splitShort appends the n arguments that begin at i, and returns where they end: 0 unless all are short and complete.
func splitShort(args [][]byte, buf []byte, i, n int) (_ [][]byte, end int) {
	for ; n > 0; n-- {
		if len(buf)-i < len("$0\r\n\r\n") {
			return args, 0
		}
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

// takesShort reports whether a frame begins at pos, and the limits allow all short ones.
func (in *Input) takesShort() bool {
	return in.left == 0 && in.err == nil && in.shared.Limits.BulkSizeMax >= shortSizeMax
}

// consume ends the current command at end.
func (in *Input) consume(end int) { in.size, in.head, in.pos, in.scan = end-in.head, end, end, end }

// FirstKey returns the first argument of the short command that p begins with, or nil.
func FirstKey(p []byte) []byte {
	var two [2][]byte
	if shortCount(p, 0) >= len(two) {
		if args, end := splitShort(two[:0], p, 4, len(two)); end > 0 {
			return args[1]
		}
	}
	return nil
}

// Series are short commands that follow each other, and have the same name and number of arguments.
type Series struct {
	head []byte // with which each begins: the number and the name
	n    int    // of arguments, with the name
	args [][]byte
	ends []int
}

// BeginSeries reports whether the command that Next has just returned, which has these arguments, is followed by one
// that looks like it.
func (in *Input) BeginSeries(s *Series, args [][]byte) bool {
	if in.size >= BlobMin { // the buffer may hold only a part of the command
		return false
	}
	frame, size := in.buf[in.head-in.size:in.head], len("*1\r\n$1\r\n\r\n")+len(args[0])
	if len(args[0]) > 9 {
		size++
	}
	if size > min(len(frame), in.framed()) || string(frame[:size]) != string(in.buf[in.head:][:size]) {
		return false
	}
	s.head, s.n = frame[:size], len(args)
	return shortCount(frame, 0) == len(args) && len(args[0]) < 100 && in.takesShort()
}

// Peek splits the next commands of the series, so many at most, and returns their number. It consumes none. What it
// finds is valid as long as a result of Next.
func (in *Input) Peek(s *Series, most int) int {
	buf, at, head := in.buf, in.head, s.head
	args, ends := s.args[:0], s.ends[:0]
	for len(ends) < most && len(buf)-at >= len(head) && string(buf[at:][:len(head)]) == string(head) {
		if args, at = splitShort(args, buf, at+4, s.n); at == 0 {
			break
		}
		ends = append(ends, at)
	}
	s.args, s.ends = args, ends
	return len(ends)
}

// Args returns the arguments of command i of those that Peek has found.
func (s *Series) Args(i int) [][]byte { return s.args[i*s.n : (i+1)*s.n : (i+1)*s.n] }

// Take consumes command i of those that Peek has found, which must be the next, as Next would.
func (in *Input) Take(s *Series, i int) [][]byte {
	in.consume(s.ends[i])
	return s.Args(i)
}

// End lets go of the input's buffer.
func (s *Series) End() {
	clear(s.args[:cap(s.args)])
	s.head = nil
}
