package value

// pieceBytes is the size after which an encoder hands its buffer over.
const pieceBytes = 64 << 10

// Piecewise is an object that can hand over the bytes of its Codec in pieces, so that they are never in memory at once.
// All objects of this package are Piecewise.
type Piecewise interface {
	// EncodePieces appends to buf. Now and then it calls flush, which takes all bytes of its argument and returns the
	// next buffer. The argument may be a part of the object, so flush must neither change nor keep it. EncodePieces
	// returns the last piece. If flush is nil, there is only one piece.
	EncodePieces(buf []byte, flush func([]byte) []byte) []byte
}

// flusher is the flush of Piecewise.
type flusher func([]byte) []byte

// ifFull hands buf over if it is as long as a piece.
func (flush flusher) ifFull(buf []byte) []byte {
	if len(buf) < pieceBytes || flush == nil {
		return buf
	}
	return flush(buf)
}

// raw appends b, or hands it over without a copy if it is long.
func (flush flusher) raw(buf, b []byte) []byte {
	if len(b) < pieceBytes || flush == nil {
		return flush.ifFull(append(buf, b...))
	}
	buf = flush(buf)
	flush(b)
	return buf
}

// bytes appends what decoder.Bytes reads.
func (flush flusher) bytes(buf, b []byte) []byte {
	return flush.raw(appendLength(buf, len(b)), b)
}

// nested appends an object as a string of bytes. As the length comes first, the object is encoded twice.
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
