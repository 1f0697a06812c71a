// Package pieces lets buffers grow in bounded steps, because a log entry cannot be suspended while append copies a
// slice of many megabytes. A Buffer never copies its earlier content. Reserve is for data that must be one slice.
package pieces

// pieceBytes is the length at which a Buffer considers its current piece full and starts a new one.
const pieceBytes = 256 << 10

// Buffer is a sequence of bytes, stored in pieces. The zero value is empty. A Buffer is not safe for concurrent use.
type Buffer struct {
	full      [][]byte // the earlier pieces
	fullBytes int
	last      []byte
}

// Len returns the number of bytes.
func (b *Buffer) Len() int { return b.fullBytes + len(b.last) }

// Open returns the last piece. The caller appends to the piece, and passes the result to Close.
func (b *Buffer) Open() []byte {
	if len(b.last) >= pieceBytes {
		b.full, b.fullBytes = append(b.full, b.last), b.Len()
		b.last = make([]byte, 0, pieceBytes+pieceBytes/16)
	}
	return b.last
}

// Close stores the piece that Open has returned, with the appended bytes.
func (b *Buffer) Close(piece []byte) { b.last = piece }

// Truncate keeps the first n bytes. REQUIRES: n is at most Len.
func (b *Buffer) Truncate(n int) {
	for b.fullBytes > n {
		i := len(b.full) - 1
		b.last, b.full[i] = b.full[i], nil
		b.full, b.fullBytes = b.full[:i], b.fullBytes-len(b.last)
	}
	b.last = b.last[:n-b.fullBytes]
}

// Drain passes the pieces to take, in order, and empties the buffer. The buffer keeps at most keptMax bytes of memory.
// take must copy the bytes.
func (b *Buffer) Drain(keptMax int, take func(piece []byte)) {
	for _, piece := range b.full {
		take(piece)
	}
	take(b.last)
	if b.full, b.fullBytes, b.last = nil, 0, b.last[:0]; cap(b.last) > keptMax {
		b.last = nil
	}
}
