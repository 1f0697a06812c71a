package value

// pieceBytes is the buffer size at which an encoder flushes its output.
const pieceBytes = 64 << 10

// Piecewise is an object that can stream its snapshot encoding in pieces, so that the whole encoding is never in
// memory at once. All objects of this package are Piecewise.
type Piecewise interface {
	// EncodePieces appends the object's encoding to buf and returns the final, unflushed piece. It periodically calls
	// flush, which consumes its argument and returns the next buffer. The argument may alias the object, so flush must
	// neither modify nor keep it. If flush is nil, the result contains the whole encoding.
	EncodePieces(buf []byte, flush func([]byte) []byte) []byte
}

// flusher consumes a piece of encoded output and returns the buffer for the next piece. With a nil flusher, all output
// accumulates in one buffer.
type flusher func([]byte) []byte

// ifFull flushes buf if it holds at least pieceBytes, and returns the buffer in which to continue.
func (flush flusher) ifFull(buf []byte) []byte {
	if len(buf) < pieceBytes || flush == nil {
		return buf
	}
	return flush(buf)
}

// raw appends b to the output buffer. A long b is instead flushed directly after buf, which avoids copying it.
func (flush flusher) raw(buf, b []byte) []byte {
	if len(b) < pieceBytes || flush == nil {
		return flush.ifFull(append(buf, b...))
	}
	buf = flush(buf)
	flush(b)
	return buf
}

// bytes writes b with a varint length prefix, the format that decoder.Bytes reads.
func (flush flusher) bytes(buf, b []byte) []byte {
	return flush.raw(appendLength(buf, len(b)), b)
}

// nested writes the encoding of obj with a length prefix. It encodes the object twice, the first time to measure the
// length.
func (flush flusher) nested(buf []byte, obj Piecewise) []byte {
	return obj.EncodePieces(appendLength(buf, encodedSize(obj.EncodePieces)), flush)
}

// encodedSize returns how many bytes a function like EncodePieces produces.
func encodedSize(encode func([]byte, func([]byte) []byte) []byte) (size int) {
	last := encode(nil, func(piece []byte) []byte {
		size += len(piece)
		return piece[:0]
	})
	return size + len(last)
}
