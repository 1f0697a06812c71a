package value

import "github.com/laurocaetano/foxtail/engine/internal/lzf"

// lzfWindow is the greatest distance of a back reference in LZF.
const lzfWindow = 8 << 10

// openedString is an RDB string whose header has been read. Its contents can be streamed in constant memory.
type openedString struct {
	d            *rdbReader
	size         uint64
	isCompressed bool
	packedSize   uint64
	digits       []byte // decimal text, if the string is integer-encoded
}

// openString reads the header of an RDB string, so that the caller knows the size before reading the contents.
func (d *rdbReader) openString() openedString {
	n, isSpecial := d.length()
	switch {
	case !isSpecial:
		return openedString{d: d, size: n}
	case n == rdbLZF:
		return openedString{d: d, isCompressed: true, packedSize: d.number(), size: d.number()}
	case n > rdbInt32:
		d.Fail()
		return openedString{d: d}
	}

	// The string is a little-endian integer of 1, 2 or 4 bytes. The bytes go to the top of number, so that the right
	// shift extends the sign.
	var number int64
	width := uint64(1) << n
	for i, b := range d.Take(width) {
		number |= int64(b) << (64 - 8*(int(width)-i))
	}
	digits := d.intText(number>>(64-8*width), newMemory)
	return openedString{d: d, size: uint64(len(digits)), digits: digits}
}

// each passes the string's contents to the callback in consecutive pieces, and reports whether the whole string was
// read. A piece is valid only during the call, and never extends past s.size. REQUIRES: s.size fits an int.
func (s openedString) each(do func(offset int, piece []byte)) bool {
	d, size := s.d, int(s.size)
	switch {
	case s.isCompressed:
		return s.expand(do)
	case s.digits != nil:
		do(0, s.digits)
		return true
	}
	buf := make([]byte, min(size, rdbPieceBytes))
	for at := 0; at < size; at += len(buf) {
		piece := buf[:min(len(buf), size-at)]
		d.Advance()
		if !d.ReadInto(piece) || !d.did(1+len(piece)/checksumBytesPerStep) {
			return false
		}
		do(at, piece)
	}
	return true
}

// expand decompresses LZF, and keeps only the window that back references can reach.
func (s openedString) expand(do func(offset int, piece []byte)) bool {
	d, size := s.d, int(s.size)
	if s.packedSize > uint64(d.Left()) {
		return false
	}

	end := d.Left() - int(s.packedSize)
	const full = lzfWindow + rdbPieceBytes
	out := make([]byte, min(size, full+lzfRunOutputMax))
	offset, used := 0, 0 // out[:used] begins at offset in the string
	for d.Left() > end {
		d.Advance()
		inStop := d.Left() - end
		if len(d.Rest) < d.Left() { // a run must not cross the end of the input that is in memory
			inStop = min(inStop, len(d.Rest)-lzfRunInputMax)
		}
		read, written, ok := lzf.Decode(out[:min(len(out), size-offset)], used, full, d.Rest, inStop)
		if !ok {
			return false
		}

		if d.Rest, used = d.Rest[read:], written; used >= full {
			done := used - lzfWindow
			do(offset, out[:done])
			offset, used = offset+done, copy(out, out[done:used])
			d.did(done / lzfBytesPerStep)
		}
	}

	do(offset, out[:used])
	return d.did(used/lzfBytesPerStep) && d.Left() == end && offset+used == size
}
