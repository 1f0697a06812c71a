// Package binread reads binary formats from untrusted bytes: log records, messages between nodes, snapshots and RDB
// payloads. It imports only the standard library, so any layer may use it.
package binread

import (
	"encoding/binary"
	"io"
	"strings"
)

// Reader reads numbers and byte strings. A read beyond the end of the input sets Failed, and all later reads return
// zeros, so a caller needs to check Failed only once. Reader{Rest: data} reads bytes that are in memory.
//
// From returns a Reader that streams its input. Rest is then only the next part of the input, and the slices that the
// Reader returns are valid until the next call of Advance.
type Reader struct {
	Rest   []byte // the bytes that have not been read
	more   *input // input not yet in memory; nil if Rest holds all remaining bytes
	Failed bool
}

// input is the source of a streaming Reader, with the number of bytes left in the source and a reusable read buffer.
type input struct {
	r      io.Reader
	left   int
	window []byte
}

const (
	windowBytes = 256 << 10
	// AheadBytes is how much of the input is in memory after Advance. A longer item takes a buffer of its own.
	AheadBytes = 64 << 10
)

// From returns a Reader for the next size bytes of source. An error of source only sets Failed, so the owner of source
// must keep that error.
func From(source io.Reader, size int) Reader {
	r := Reader{more: &input{r: source, left: size, window: make([]byte, min(size, windowBytes))}}
	r.Advance()
	return r
}

// IsStreaming reports whether the input comes from an io.Reader, and no read has failed.
func (r *Reader) IsStreaming() bool { return r.more != nil }

// Fail sets Failed, and drops the rest of the input.
func (r *Reader) Fail() {
	r.Rest = nil
	r.more = nil
	r.Failed = true
}

// Left returns how many bytes have not been decoded.
func (r *Reader) Left() int {
	if r.more == nil {
		return len(r.Rest)
	}
	return len(r.Rest) + r.more.left
}

// Advance declares that the slices returned so far are no longer used. Call it between the items of a stream.
func (r *Reader) Advance() {
	if r.more != nil && len(r.Rest) < AheadBytes && r.more.left > 0 {
		r.refill(r.more.window)
	}
}

// refill fills buf with the unread bytes of Rest followed by more input, and makes buf the new Rest.
func (r *Reader) refill(buf []byte) {
	if buf = buf[:min(len(buf), r.Left())]; r.ReadInto(buf) {
		r.Rest = buf
	}
}

// ReadInto fills p with the next len(p) bytes, and reports success. If the input is too short, it sets Failed.
func (r *Reader) ReadInto(p []byte) bool {
	if len(p) > r.Left() {
		r.Fail()
		return false
	}
	n := copy(p, r.Rest)
	r.Rest = r.Rest[n:]
	if n < len(p) {
		r.more.left -= len(p) - n
		if _, err := io.ReadFull(r.more.r, p[n:]); err != nil { // the owner of the reader knows the error
			r.Fail()
		}
	}
	return !r.Failed
}

// load extends Rest to at least n bytes from the streamed input. If the input is too short, it sets Failed and returns
// false. The caller has checked that Rest is shorter than n.
func (r *Reader) load(n uint64) bool {
	const spare = 256 // for the numbers that follow a long string
	if n > uint64(r.Left()) {
		r.Fail()
		return false
	}
	r.refill(make([]byte, n+spare))
	return !r.Failed
}

// Byte reads one byte.
func (r *Reader) Byte() byte {
	if len(r.Rest) == 0 && !r.load(1) {
		return 0
	}
	c := r.Rest[0]
	r.Rest = r.Rest[1:]
	return c
}

// Uvarint reads a number in the form of binary.AppendUvarint.
func (r *Reader) Uvarint() uint64 {
	if rest := r.Rest; len(rest) > 1 && rest[0] < 0x80 { // most numbers have one byte
		r.Rest = rest[1:]
		return uint64(rest[0])
	}
	v, n := binary.Uvarint(r.Rest)
	if n == 0 && r.load(uint64(len(r.Rest))+1) {
		v, n = binary.Uvarint(r.Rest)
	}
	if n <= 0 {
		r.Fail()
		return 0
	}
	r.Rest = r.Rest[n:]
	return v
}

// Uint32 reads a little-endian number of four bytes.
func (r *Reader) Uint32() uint32 {
	if b := r.Take(4); b != nil {
		return binary.LittleEndian.Uint32(b)
	}
	return 0
}

// Uint64 reads a little-endian number of eight bytes.
func (r *Reader) Uint64() uint64 {
	if b := r.Take(8); b != nil {
		return binary.LittleEndian.Uint64(b)
	}
	return 0
}

// Bytes reads a length as a uvarint, and returns that many bytes without copying them.
func (r *Reader) Bytes() []byte { return r.Take(r.Uvarint()) }

// Take returns the next n bytes without copying them, or nil if there are fewer.
func (r *Reader) Take(n uint64) []byte {
	if n > uint64(len(r.Rest)) && !r.load(n) {
		return nil
	}
	p := r.Rest[:n:n]
	r.Rest = r.Rest[n:]
	return p
}

// OwnBytes reads a uvarint length and returns a copy of that many bytes, or nil if the length is 0.
func (r *Reader) OwnBytes() []byte { return r.Own(r.Count(1)) }

// Own returns a copy of the next n bytes, or nil if n is 0.
func (r *Reader) Own(n int) []byte {
	if n == 0 {
		return nil
	}
	b := make([]byte, n)
	r.ReadInto(b)
	return b
}

// Text reads a uvarint length and returns that many bytes as a string, with a single copy. It may call Advance, which
// invalidates the slices that a streaming Reader returned earlier.
func (r *Reader) Text() string {
	n := r.Count(1)
	if n <= len(r.Rest) {
		return string(r.Take(uint64(n)))
	}
	var s strings.Builder
	for s.Grow(n); s.Len() < n && !r.Failed; {
		r.Advance()
		s.Write(r.Take(uint64(min(n-s.Len(), len(r.Rest)))))
	}
	return s.String()
}

// Count reads a uvarint count of items that each take at least size bytes. If the remaining input cannot hold that
// many items, it sets Failed and returns 0, so callers can safely allocate by the result.
func (r *Reader) Count(size int) int {
	n := r.Uvarint()
	if n > uint64(r.Left()/size) {
		r.Fail()
		return 0
	}
	return int(n)
}

// Read implements io.Reader, for the decoders of other packages.
func (r *Reader) Read(p []byte) (int, error) {
	if p = p[:min(len(p), r.Left())]; len(p) == 0 || !r.ReadInto(p) {
		return 0, io.EOF
	}
	return len(p), nil
}
