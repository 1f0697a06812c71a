package wire

import (
	"strconv"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/tidwall/redcon"
)

// Writer appends replies in RESP2 or RESP3 to the output of one connection. It
// holds a buffer only while there is output. The zero Writer is not usable.
type Writer struct {
	shared *Scratch
	proto  int
	buf    []byte    // nil when empty
	sent   int       // buf[:sent] is sent
	refs   []bulkRef // large slices to send in between the bytes of buf, in order
	rest   int       // unsent bytes of refs
	owned  int       // the part of rest that was copied, and that only this writer holds
	limit  int       // the length of buf above which the size limits must be checked
	over   bool      // replies were dropped: the connection must be closed

	limited  bool // between BeginLimited and EndLimited
	exceeded bool // the limited reply was dropped
	refused  bool // the limited reply was dropped because the Budget is used up
	begun    int  // the output offset at which the limited reply begins
	copyMax  int  // the value of Copied above which the limited reply is dropped
}

var _ engine.Reply = (*Writer)(nil)

// NewWriter returns an empty writer of protocol 2 or 3. shared may be nil: then
// buffers are not reused between writers.
func NewWriter(shared *Scratch, proto int) Writer {
	w := Writer{shared: shared, proto: proto}
	w.setLimit()
	return w
}

// Proto is the protocol version, 2 or 3.
func (w *Writer) Proto() int { return w.proto }

// SetProto changes the protocol of the replies that follow.
func (w *Writer) SetProto(proto int) { w.proto = proto }

// bulkRef is a large piece of output that is referenced instead of being copied into the Writer's buffer.
type bulkRef struct {
	at    int // the offset in buf at which data is inserted
	data  []byte
	owned bool // data is a copy, not a stored value
}

// refMin is the size from which a reference is cheaper than a copy.
const refMin = 64 << 10

// Pending is the next piece of output not yet sent, valid until the next call;
// empty if there is none.
func (w *Writer) Pending() []byte {
	if len(w.refs) == 0 {
		return w.buf[w.sent:]
	}
	if ref := &w.refs[0]; ref.at > w.sent {
		return w.buf[w.sent:ref.at]
	}
	return w.refs[0].data
}

// Len is the size of the output not yet sent.
func (w *Writer) Len() int { return len(w.buf) - w.sent + w.rest }

// BufferSize returns the bytes held for output: the buffer's capacity plus the unsent data that is referenced instead
// of copied.
func (w *Writer) BufferSize() int { return cap(w.buf) + w.rest }

// Sent removes the first n bytes of Pending after they were written to the socket. When no output remains, the Writer
// returns its buffer to the pool.
func (w *Writer) Sent(n int) {
	// A ref is a large piece of output outside buf, which is sent when the output reaches its offset in buf.
	if len(w.refs) > 0 && w.refs[0].at == w.sent {
		w.sentRef(n)
	} else {
		w.sent += n
	}
	if w.sent == len(w.buf) && len(w.refs) == 0 {
		w.Reset()
		return
	}
	// With a slow reader the sent part would grow. The rest moves down once it is
	// the smaller half, which copies each byte at most once.
	if w.sent > replySizeKept && w.sent > len(w.buf)/2 {
		w.buf = w.buf[:copy(w.buf, w.buf[w.sent:])]
		for i := range w.refs {
			w.refs[i].at -= w.sent
		}
		w.sent = 0
	}
}

func (w *Writer) sentRef(n int) {
	ref := &w.refs[0]
	w.forget(ref, n)
	if ref.data = ref.data[n:]; len(ref.data) == 0 {
		w.refs[0] = bulkRef{}
		w.refs = w.refs[1:]
	}
}

// forget subtracts n bytes of ref from the writer's counts of unsent data, and refunds them to the Budget if they were
// a copy.
func (w *Writer) forget(ref *bulkRef, n int) {
	w.rest -= n
	if ref.owned {
		w.owned -= n
		w.shared.charge(-n)
	}
}

// RawRef appends already encoded replies. Large data is referenced instead of copied, so it must never change again.
func (w *Writer) RawRef(data []byte) {
	if w.shared.refusesRef(w.rest) {
		w.refuse()
	}
	w.addRef(data, false)
}

func (w *Writer) addRef(data []byte, owned bool) {
	if len(data) < refMin {
		w.Raw(data)
		return
	}
	w.buf = w.take() // This may drop the output if a limit is exceeded.
	if w.over || w.exceeded {
		return
	}
	w.refs = append(w.refs, bulkRef{len(w.buf), data, owned})
	w.rest += len(data)
	if owned {
		w.owned += len(data)
		w.setLimit()
	}
}

// Take moves the output of another writer to the end of this one. If the other has
// overflowed, so has this one.
func (w *Writer) Take(from *Writer) {
	if from.over {
		w.Overflow()
	}
	for _, ref := range from.refs {
		w.addRef(from.buf[from.sent:ref.at:ref.at], true)
		w.addRef(ref.data, ref.owned)
		from.sent = ref.at
	}
	w.addRef(from.buf[from.sent:], true)
	from.buf, from.sent = nil, 0
	from.refs, from.rest, from.owned = nil, 0, 0
}

// MoveSince moves what was appended since Mark to another writer.
func (w *Writer) MoveSince(mark int, to *Writer) {
	skip := mark
	from := w.sent
	after := func(p []byte) []byte {
		n := min(skip, len(p))
		skip -= n
		return p[n:]
	}
	for _, ref := range w.refs {
		to.Raw(after(w.buf[from:ref.at]))
		to.addRef(after(ref.data), ref.owned)
		from = ref.at
	}
	to.Raw(after(w.buf[from:]))
	w.Rollback(mark)
}

// BulkRef appends p as a bulk string. A large p is referenced instead of copied, so it must never change again.
func (w *Writer) BulkRef(p []byte) {
	if len(p) < refMin {
		w.Bulk(p)
		return
	}
	w.buf = w.header('$', len(p))
	w.RawRef(p)
	w.Raw(crlf)
}

var crlf = []byte("\r\n")

// Reset forgets all output.
func (w *Writer) Reset() {
	if w.buf != nil {
		w.shared.giveBack(w.buf)
	}
	w.buf, w.sent = nil, 0
	w.refs, w.rest, w.owned = nil, 0, 0
	w.setLimit()
}

// Mark returns the current end of the output, for a later Rollback or MoveSince. A call of Sent invalidates the mark.
func (w *Writer) Mark() int { return w.Len() }

// Rollback takes back what was appended since Mark: CLIENT REPLY OFF and SKIP
// run a command and drop its reply.
func (w *Writer) Rollback(mark int) {
	// After an overflow, replies have been dropped, and the connection must be closed anyway.
	if w.over {
		return
	}

	// The output is buf with large pieces (refs) inserted at their offsets. Each iteration cuts the bytes of buf after
	// the last ref, and then that ref.
	for n := w.Len() - mark; n > 0; {
		tail := len(w.buf) - w.sent
		if k := len(w.refs) - 1; k >= 0 {
			tail = len(w.buf) - w.refs[k].at
		}
		cut := min(n, tail)
		w.buf = w.buf[:len(w.buf)-cut]
		n -= cut

		if n > 0 {
			k := len(w.refs) - 1
			ref := &w.refs[k]
			cut = min(n, len(ref.data))
			w.forget(ref, cut)
			if n, ref.data = n-cut, ref.data[:len(ref.data)-cut]; len(ref.data) == 0 {
				*ref, w.refs = bulkRef{}, w.refs[:k]
			}
		}
	}
	if mark == 0 {
		w.Reset()
	}
}

// take returns the buffer to append to.
func (w *Writer) take() []byte {
	if len(w.buf) > w.limit {
		w.check()
	}
	if w.buf == nil {
		return w.shared.replyBuffer()
	}
	return w.buf
}

// Raw appends encoded replies.
func (w *Writer) Raw(b []byte) {
	if w.fits(len(b)) {
		w.buf = append(w.take(), b...)
	} else {
		appendInPieces(w, b)
	}
}

// OK appends the status OK.
func (w *Writer) OK() { w.buf = redcon.AppendOK(w.take()) }

// Null appends a null reply, which is a null bulk string in RESP2.
func (w *Writer) Null() {
	if w.proto == 3 {
		w.buf = append(w.take(), "_\r\n"...)
		return
	}
	w.buf = redcon.AppendNull(w.take())
}

// NullArray appends a null reply, which is a null array in RESP2.
func (w *Writer) NullArray() {
	if w.proto == 3 {
		w.buf = append(w.take(), "_\r\n"...)
		return
	}
	w.buf = append(w.take(), "*-1\r\n"...)
}

// Status appends a simple string.
func (w *Writer) Status(s string) { w.line('+', s) }

// Err appends an error.
func (w *Writer) Err(e engine.Error) { w.line('-', string(e)) }

// line appends a single-line reply with the given type byte. It replaces CR and LF with spaces, because s may contain
// client input.
func (w *Writer) line(kind byte, s string) {
	b := append(w.take(), kind)
	start := len(b)
	b = append(b, s...)
	for i, c := range b[start:] {
		if c == '\r' || c == '\n' {
			b[start+i] = ' '
		}
	}
	w.buf = append(b, '\r', '\n')
}

// Int appends an integer.
func (w *Writer) Int(n int64) {
	if 0 <= n && n < 10 { // Most writes reply with 0 or 1.
		w.buf = append(w.take(), ':', byte('0'+n), '\r', '\n')
		return
	}
	w.buf = redcon.AppendInt(w.take(), n)
}

// Bool appends a truth value; 1 or 0 in RESP2.
func (w *Writer) Bool(v bool) {
	switch {
	case w.proto == 3 && v:
		w.buf = append(w.take(), "#t\r\n"...)
	case w.proto == 3:
		w.buf = append(w.take(), "#f\r\n"...)
	case v:
		w.buf = append(w.take(), ":1\r\n"...)
	default:
		w.buf = append(w.take(), ":0\r\n"...)
	}
}

// Double appends a number; a bulk string in RESP2.
func (w *Writer) Double(f float64) {
	if w.proto == 3 {
		b := AppendDouble(append(w.take(), ','), f)
		w.buf = append(b, '\r', '\n')
		return
	}
	var digits [doubleSizeMax]byte
	text := AppendDouble(digits[:0], f)
	w.buf = append(append(appendHeader(w.take(), '$', len(text)), text...), '\r', '\n')
}

// Decimal appends an already formatted number as a RESP3 double, or as a bulk string in RESP2.
func (w *Writer) Decimal(digits string) {
	if w.proto == 3 {
		w.line(',', digits)
		return
	}
	w.BulkString(digits)
}

// BigNumber appends an integer of any size given in decimal; a bulk string in RESP2.
func (w *Writer) BigNumber(decimal string) {
	if w.proto == 3 {
		w.line('(', decimal)
		return
	}
	w.BulkString(decimal)
}

// Bulk appends a binary-safe string.
func (w *Writer) Bulk(p []byte) {
	switch {
	case !w.fits(len(p)):
		bulkInPieces(w, p)
	case w.hasRoomForShort(len(p)):
		copy(w.frameShort(len(p)), p)
	default:
		w.buf = redcon.AppendBulk(w.take(), p)
	}
}

// BulkString appends a binary-safe string.
func (w *Writer) BulkString(s string) {
	switch {
	case !w.fits(len(s)):
		bulkInPieces(w, s)
	case w.hasRoomForShort(len(s)):
		copy(w.frameShort(len(s)), s)
	default:
		w.buf = redcon.AppendBulkString(w.take(), s)
	}
}

// hasRoomForShort reports whether a string of n bytes is short, and the buffer need not grow for it.
func (w *Writer) hasRoomForShort(n int) bool {
	return n < 1000 && cap(w.buf)-len(w.buf) >= n+len("$999\r\n\r\n")
}

// frameShort appends the framing of an n-byte bulk string, and returns the payload for the caller to fill. It is
// faster than append because it updates only the slice's length, which needs no write barrier. REQUIRES:
// hasRoomForShort.
func (w *Writer) frameShort(n int) []byte {
	at := len(w.buf)
	b := w.buf[at : at+n+len("$999\r\n\r\n")]
	size := uint(n)
	h := (*[6]byte)(b)
	head := 0
	switch {
	case size < 10:
		h[0], h[1], h[2], h[3], head = '$', byte('0'+size), '\r', '\n', 4
	case size < 100:
		h[0], h[1], h[2], h[3], h[4], head = '$', byte('0'+size/10), byte('0'+size%10), '\r', '\n', 5
	default:
		*h, head = [6]byte{'$', byte('0' + size/100), byte('0' + size/10%10), byte('0' + size%10), '\r', '\n'}, 6
	}
	b[head+n], b[head+n+1] = '\r', '\n'
	w.buf = w.buf[:at+head+n+2]
	return b[head : head+n]
}

// Verbatim appends a string with its format ("txt", "mkd"); a bulk string in RESP2.
func (w *Writer) Verbatim(format string, p []byte) {
	if w.proto != 3 {
		w.Bulk(p)
		return
	}

	// The length includes a 4-byte prefix: the format, cut or padded to 3 bytes, and a colon.
	b := w.header('=', len(p)+4)
	for i := range 3 {
		c := byte(' ')
		if i < len(format) {
			c = format[i]
		}
		b = append(b, c)
	}
	w.buf = append(b, ':')
	w.Raw(p)
	w.Raw(crlf)
}

// Array appends the header of an array with n elements.
func (w *Writer) Array(n int) { w.buf = w.header('*', n) }

// Map appends the header of a map with n pairs, or of an array with 2n elements in RESP2.
func (w *Writer) Map(n int) {
	if w.proto == 3 {
		w.buf = w.header('%', n)
		return
	}
	w.buf = w.header('*', 2*n)
}

// Set appends the header of a set with n elements, or of an array in RESP2.
func (w *Writer) Set(n int) { w.aggregate('~', n) }

// Push announces an out-of-band message of n elements; an array in RESP2.
func (w *Writer) Push(n int) { w.aggregate('>', n) }

// Attribute announces n pairs that describe the next reply. RESP2 has none: there the
// caller must not use it.
func (w *Writer) Attribute(n int) { w.buf = w.header('|', n) }

func (w *Writer) aggregate(kind byte, n int) {
	if w.proto != 3 {
		kind = '*'
	}
	w.buf = w.header(kind, n)
}

func (w *Writer) header(kind byte, n int) []byte { return appendHeader(w.take(), kind, n) }

// appendHeader appends a type byte and a length.
func appendHeader(b []byte, kind byte, n int) []byte {
	switch {
	case n < 10:
		return append(b, kind, byte('0'+n), '\r', '\n')
	case n < 100:
		return append(b, kind, byte('0'+n/10), byte('0'+n%10), '\r', '\n')
	}
	return append(strconv.AppendInt(append(b, kind), int64(n), 10), '\r', '\n')
}
