package wire

import (
	"bytes"
	"runtime"

	"github.com/laurocaetano/foxtail/resp/internal/input"
)

// Input is the unparsed input of one connection. An idle connection has no buffer,
// and an incomplete frame is not parsed from its start again.
//
// Reads go into a buffer that all connections share, and most commands run from there. Before another connection
// reads, Park moves any unparsed bytes to a private buffer. For the next read, a small remainder is copied back to the
// shared buffer. A large remainder stays in the private buffer, which grows as bytes arrive.
//
// An Input must not be moved or copied after its first use, because the Scratch points to it.
type Input struct {
	shared *Scratch

	// buf[head:] are the unparsed bytes; buf is shared.read while shared.holder
	// is this Input, else a buffer of our own or nil.
	buf  []byte
	own  []byte // our own buffer while buf is the shared one, if small enough to keep
	head int
	size int // the encoded size of the command that Next returned last

	// These fields are the parser's progress in the request that begins at head.
	pos  int   // the offset of the first unparsed byte
	scan int   // the offset at which the search for a line end resumes
	args int   // arguments that the header announces
	left int   // arguments still to come; 0: the header is not read yet
	bulk int   // size of the argument at pos; -1: its header is not read yet
	err  error // the first protocol error, after which parsing never resumes

	blobs blobs

	growing   bool    // between Growth and Grown
	discarded *[]byte // the name of the command that is being discarded; nil: none is
}

const (
	// parkedSizeMax is the largest amount of unparsed input that is copied back into the shared buffer before a read.
	parkedSizeMax = 16 << 10
	// ownSizeKept is the largest buffer a connection keeps while it is empty.
	ownSizeKept = 1 << 10
)

// NewInput returns the input of a new connection.
func NewInput(shared *Scratch) Input { return Input{shared: shared, bulk: -1} }

// Buffered is the number of bytes received and not yet consumed by a complete
// command: what client-query-buffer-limit bounds.
func (in *Input) Buffered() int { return in.framed() + in.blobs.size - in.blobs.lacking }

// framed returns the number of unconsumed bytes in the input buffer, excluding large arguments that have their own
// buffers (Blobs).
func (in *Input) framed() int { return len(in.buf) - in.head }

// Held returns the used and the free bytes of the current buffer, as CLIENT LIST
// shows them. Commands that were parsed from it count as used.
func (in *Input) Held() (bytes, free int) {
	return len(in.buf) + in.blobs.size - in.blobs.lacking, cap(in.buf) - len(in.buf) + in.blobs.lacking
}

// BufferSize is the memory this connection holds for its input.
func (in *Input) BufferSize() int { return in.FrameBufferSize() + in.blobs.memory }

// CommandSize is the encoded size of the command that Next returned last.
func (in *Input) CommandSize() int { return in.size }

// Lacking is the least number of bytes that complete the current command, 0 if it is
// not known or if the command is being discarded.
func (in *Input) Lacking() int {
	if in.left == 0 || in.bulk < 0 || in.discarded != nil {
		return 0
	}
	return max(0, in.pos+in.bulk+2-len(in.buf)) + in.blobs.lacking
}

// Space returns the buffer for the next socket read. The caller must then call Filled with the byte count, and must
// not use another Input of the same Scratch in between. Space invalidates the arguments that Next has returned for any
// Input of that Scratch.
func (in *Input) Space() []byte {
	// A large argument is read directly into its own buffer.
	if in.blobs.lacking > 0 {
		return in.blobs.space()
	}

	// A small unparsed remainder moves to the buffer that all connections share. Otherwise the read goes into a private
	// buffer, to which Park moves the remainder.
	rest := in.framed()
	if rest+in.Lacking() <= len(in.shared.read) && rest <= parkedSizeMax {
		in.moveToShared()
		size := readSizeMax
		if in.blobs.nextRead > 0 {
			size = min(size, in.blobs.nextRead)
			in.blobs.nextRead = 0
		}
		return in.buf[len(in.buf):min(len(in.buf)+size, cap(in.buf))]
	}

	if in.shared.holder == in {
		in.Park()
	}
	if in.full() {
		in.grow()
	}

	lacking := in.Lacking()
	free := in.buf[len(in.buf):cap(in.buf)]
	if lacking > readSizeMax {
		return free[:min(len(free), bigReadSizeMax)]
	}
	return free[:min(len(free), readSizeMax)]
}

// Filled records that n bytes were read into the buffer that Space returned.
func (in *Input) Filled(n int) {
	if in.blobs.lacking > 0 {
		in.buf = append(in.buf, in.blobs.filled(n)...)
		return
	}
	in.buf = in.buf[:len(in.buf)+n]
}

// Park ends the connection's use of the shared buffer: unparsed bytes move to
// a buffer of their own. It must be called before another connection reads;
// Space calls it for the previous holder, so that forgetting is safe.
func (in *Input) Park() {
	if in.shared.holder != in {
		in.release()
		return
	}
	in.shared.holder = nil
	rest := in.buf[in.head:]
	in.buf, in.own = in.own, nil
	if len(rest) > cap(in.buf) {
		in.buf = make([]byte, 0, roundUp(len(rest)))
	}
	in.buf = append(in.buf[:0], rest...)
	in.rebase()
	in.release()
}

// Close drops all input. The Input must not be used again.
func (in *Input) Close() {
	if in.shared.holder == in {
		in.shared.holder = nil
	}
	in.buf = nil
	in.own = nil
	in.blobs = blobs{}
	in.head, in.pos, in.scan = 0, 0, 0
	in.left = 0
	in.bulk = -1
}

// release frees the connection's private buffer if it is empty and larger than ownSizeKept.
func (in *Input) release() {
	if in.framed() > 0 {
		return
	}
	in.rebase()
	in.buf = in.buf[:0]
	if cap(in.buf) > ownSizeKept {
		in.buf = nil
	}
}

// moveToShared puts the unparsed bytes at the front of the shared buffer.
func (in *Input) moveToShared() {
	s := in.shared
	if s.holder != nil && s.holder != in {
		s.holder.Park()
	}
	rest := in.buf[in.head:]
	if s.holder != in {
		in.own = nil
		if cap(in.buf) <= ownSizeKept {
			in.own = in.buf[:0]
		}
	}
	in.buf = s.read[:copy(s.read, rest)]
	in.rebase()
	s.holder = in
}

// grow moves the unparsed bytes to a buffer of twice their size, but no larger
// than the frame under way needs.
func (in *Input) grow() {
	rest := in.buf[in.head:]
	size := in.nextSize()
	switch {
	case size >= bigSizeMin:
		in.Grown(enlarge(rest, size))
		return
	case size <= cap(in.buf) && cap(in.buf) < appendOnlyMin:
		in.buf = in.buf[:copy(in.buf[:cap(in.buf)], rest)]
	default:
		in.buf = append(make([]byte, 0, size), rest...)
	}
	in.rebase()
}

// full reports that a buffer of our own has too little room for the next read.
func (in *Input) full() bool {
	// This is less than doubling adds. So there is no new buffer before the content
	// has grown by a third, however small the reads are.
	wanted := min(in.framed()/2, readSizeMax/2)
	if lacking := in.Lacking(); lacking > 0 {
		wanted = min(wanted, lacking)
	}
	return cap(in.buf)-len(in.buf) < max(1, wanted)
}

func (in *Input) nextSize() int {
	rest := in.framed()
	size := max(2*rest, 2*parkedSizeMax)
	if rest >= bigSizeMin {
		size = 4 * rest // copies a third of what arrives instead of all of it
	}
	if lacking := in.Lacking(); lacking > 0 {
		spare := parkedSizeMax // for what may follow, as in SET key value EX 10
		if in.left > 1 {
			// As much again as the earlier arguments take, so that many arguments are copied in linear time.
			spare += in.pos - in.head
		}
		return min(size, rest+lacking+spare)
	}
	return 2 * max(rest, parkedSizeMax)
}

// appendOnlyMin is the size from which a buffer is never overwritten. Arguments that were parsed from such a buffer
// therefore stay valid while more input is read, and the caller need not copy them.
const appendOnlyMin = 512 << 10

// bigSizeMin is the buffer size from which allocating and copying take long enough to delay the event loop.
const bigSizeMin = 1 << 20

// Growth lets the caller enlarge a large input buffer in the background. If the next Space would need a new buffer of
// a megabyte or more, Growth returns a function that builds the buffer on any goroutine. The caller passes that
// function's result to Grown, and may call only Close in between.
//
// Near the end of a command with very many arguments, the function instead splits those arguments and returns the same
// buffer. Growth returns nil if there is no such work.
func (in *Input) Growth() func() []byte {
	rest := in.buf[in.head:]
	size := in.nextSize()
	if in.shared.holder == in || size < bigSizeMin || in.blobs.lacking > 0 || !in.full() {
		return in.splitAhead()
	}

	in.growing = true
	return func() []byte { return enlarge(rest, size) }
}

// splitAhead returns a function that splits the arguments of a huge, nearly complete command in the background, or nil
// if there is no such command. The arguments stay valid if the buffer is replaced later, because a buffer with so many
// arguments exceeds appendOnlyMin and is never overwritten.
func (in *Input) splitAhead() func() []byte {
	const leftMax = bigReadSizeMax / len("$0\r\n\r\n") // One read cannot bring more arguments.
	isHuge := in.args > input.ManyArgs
	isNearlyComplete := in.left != 0 && in.left <= leftMax
	if !isHuge || !isNearlyComplete || in.blobs.ahead != nil || in.discarded != nil {
		return nil
	}

	in.growing = true
	in.blobs.ahead = new(splitFrame)
	blobs := in.blobs
	frame := in.buf[in.head:]
	count := in.args - in.left
	return func() []byte {
		*blobs.ahead = blobs.cut(splitFrame{}, frame, count)
		return frame
	}
}

// enlarge returns a copy of rest with capacity size. It copies in pieces and yields after each, because a copy cannot
// be preempted, and a garbage collection that waits for it would stall all goroutines.
func enlarge(rest []byte, size int) []byte {
	b := make([]byte, 0, size)
	for len(rest) > 0 {
		n := min(len(rest), bigReadSizeMax)
		b, rest = append(b, rest[:n]...), rest[n:]
		runtime.Gosched()
	}
	return b
}

// Growing reports whether Grown must be called next.
func (in *Input) Growing() bool { return in.growing }

// Grown installs the buffer that the function from Growth has returned, after which the Input can be used again.
func (in *Input) Grown(buf []byte) {
	in.buf = buf
	in.growing = false
	in.rebase()
}

// rebase adapts the positions after the bytes from head on moved to the start of a buffer.
func (in *Input) rebase() {
	in.pos -= in.head
	in.scan = max(0, in.scan-in.head)
	in.head = 0
}

func roundUp(n int) int {
	size := 64
	for size < n {
		size *= 2
	}
	return size
}

// line finds the end of the line at pos. It continues where the last call stopped.
// tooLong means that there is none within inlineSizeMax bytes.
func (in *Input) line(end byte) (at int, found, tooLong bool) {
	from := max(in.pos, in.scan)
	to := min(len(in.buf), in.pos+inlineSizeMax+1)
	if from < to {
		if i := bytes.IndexByte(in.buf[from:to], end); i >= 0 {
			return from + i, true, false
		}
	}
	in.scan = to
	return 0, false, len(in.buf)-in.pos > inlineSizeMax
}
