package value

import (
	"encoding/binary"
	"errors"
	"io"
	"strings"
)

var errMalformed = errors.New("malformed value")

// decoder reads what the encoders wrote. After the first error it reads zeros.
//
// The input is in memory, or comes from a reader. Then b is only the next part of it, and the slices that the decoder
// returns are valid until the next call of advance.
type decoder struct {
	b      []byte
	more   *input // nil: b is all that is left
	failed bool
}

// input is what a decoder has not read into memory yet.
type input struct {
	r      io.Reader
	left   int
	window []byte
}

const (
	windowBytes = 256 << 10
	// aheadBytes is how much of the input is in memory after advance. A longer item takes a buffer of its own.
	aheadBytes = 64 << 10
)

// decoderOf returns a decoder for the next size bytes of r.
func decoderOf(r io.Reader, size int) decoder {
	d := decoder{more: &input{r: r, left: size, window: make([]byte, min(size, windowBytes))}}
	d.advance()
	return d
}

func (d *decoder) fail() { d.b, d.more, d.failed = nil, nil, true }

// left returns how many bytes have not been decoded.
func (d *decoder) left() int {
	if d.more == nil {
		return len(d.b)
	}
	return len(d.b) + d.more.left
}

// advance is called between items. It says that the slices returned so far are no longer used.
func (d *decoder) advance() {
	if d.more != nil && len(d.b) < aheadBytes && d.more.left > 0 {
		d.refill(d.more.window)
	}
}

// refill makes buf the next part of the input.
func (d *decoder) refill(buf []byte) {
	if buf = buf[:min(len(buf), d.left())]; d.readInto(buf) {
		d.b = buf
	}
}

// readInto fills p with the next bytes, and reports whether there are so many.
func (d *decoder) readInto(p []byte) bool {
	if len(p) > d.left() {
		d.fail()
		return false
	}
	n := copy(p, d.b)
	if d.b = d.b[n:]; n < len(p) {
		d.more.left -= len(p) - n
		if _, err := io.ReadFull(d.more.r, p[n:]); err != nil { // the owner of the reader knows the error
			d.fail()
		}
	}
	return !d.failed
}

// load brings n bytes into b, which has fewer, and fails if the input ends before.
func (d *decoder) load(n uint64) bool {
	const spare = 256 // for the numbers that follow a long string
	if n > uint64(d.left()) {
		d.fail()
		return false
	}
	d.refill(make([]byte, n+spare))
	return !d.failed
}

func (d *decoder) byte() byte {
	if len(d.b) == 0 && !d.load(1) {
		return 0
	}
	c := d.b[0]
	d.b = d.b[1:]
	return c
}

func (d *decoder) uvarint() uint64 {
	v, n := binary.Uvarint(d.b)
	if n == 0 && d.load(uint64(len(d.b))+1) {
		v, n = binary.Uvarint(d.b)
	}
	if n <= 0 {
		d.fail()
		return 0
	}
	d.b = d.b[n:]
	return v
}

func (d *decoder) uint64() uint64 {
	if b := d.take(8); b != nil {
		return binary.LittleEndian.Uint64(b)
	}
	return 0
}

// bytes reads a length and as many bytes, which are part of the input.
func (d *decoder) bytes() []byte { return d.take(d.uvarint()) }

func (d *decoder) take(n uint64) []byte {
	if n > uint64(len(d.b)) && !d.load(n) {
		return nil
	}
	p := d.b[:n:n]
	d.b = d.b[n:]
	return p
}

// ownBytes is bytes in memory of their own; nil if there are none.
func (d *decoder) ownBytes() []byte { return d.own(d.count(1)) }

// own is take in memory of its own; nil if n is 0.
func (d *decoder) own(n int) []byte {
	if n == 0 {
		return nil
	}
	b := make([]byte, n)
	d.readInto(b)
	return b
}

// text is bytes as a string, which is the only copy that a long one gets. It may call advance.
func (d *decoder) text() string {
	n := d.count(1)
	if n <= len(d.b) {
		return string(d.take(uint64(n)))
	}
	var s strings.Builder
	for s.Grow(n); s.Len() < n && !d.failed; {
		d.advance()
		s.Write(d.take(uint64(min(n-s.Len(), len(d.b)))))
	}
	return s.String()
}

// count reads a number of items that take at least size bytes each. It fails for
// more than the input can hold, so that callers may allocate for that many.
func (d *decoder) count(size int) int {
	n := d.uvarint()
	if n > uint64(d.left()/size) {
		d.fail()
		return 0
	}
	return int(n)
}

func (d *decoder) version() {
	if d.byte() != codecVersion {
		d.fail()
	}
}

// done returns errMalformed if reading has failed or bytes are left.
func (d *decoder) done() error {
	if d.failed || d.left() != 0 {
		return errMalformed
	}
	return nil
}

// Read implements io.Reader, for the decoders of other packages.
func (d *decoder) Read(p []byte) (int, error) {
	if p = p[:min(len(p), d.left())]; len(p) == 0 || !d.readInto(p) {
		return 0, io.EOF
	}
	return len(p), nil
}
