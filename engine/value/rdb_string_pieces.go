package value

// lzfWindow is the greatest distance of a back reference in LZF.
const lzfWindow = 8 << 10

// openedString is a string of a payload whose length has been read. Reading the rest takes constant memory.
type openedString struct {
	d            *rdbReader
	size         uint64
	isCompressed bool
	packedSize   uint64
	digits       []byte // of a string that is stored as an integer
}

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
	var number int64
	width := uint64(1) << n
	for i, b := range d.Take(width) {
		number |= int64(b) << (64 - 8*(int(width)-i))
	}
	digits := d.intText(number>>(64-8*width), newMemory)
	return openedString{d: d, size: uint64(len(digits)), digits: digits}
}

// each calls do with consecutive pieces, which are valid during the call only, and reports whether the string was
// complete. No piece ends beyond size. REQUIRES: size fits an int.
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
		if d.Advance(); !d.ReadInto(piece) || !d.did(1+len(piece)/checksumBytesPerStep) {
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
	var out []byte
	offset := 0 // of out in the string
	for d.Left() > end {
		d.Advance()
		if out = d.appendLZFRun(out); d.Failed || offset+len(out) > size {
			return false
		}
		if done := len(out) - lzfWindow; done >= rdbPieceBytes {
			do(offset, out[:done])
			offset, out = offset+done, append(out[:0], out[done:]...)
			d.did(done / lzfBytesPerStep)
		}
	}
	do(offset, out)
	return d.did(len(out)/lzfBytesPerStep) && d.Left() == end && offset+len(out) == size
}

// appendLZFRun decodes one run of literals or one back reference.
func (d *rdbReader) appendLZFRun(out []byte) []byte {
	control := int(d.Byte())
	if control < lzfLit {
		return append(out, d.Take(uint64(control+1))...)
	}
	n := control>>5 + 2
	if n == 7+2 {
		n += int(d.Byte())
	}
	from := len(out) - (control&31)<<8 - int(d.Byte()) - 1
	if from < 0 {
		d.Fail()
		return out
	}
	for end := len(out) + n; len(out) < end; { // a reference may overlap its own output, which then repeats
		out = append(out, out[from:min(len(out), from+end-len(out))]...)
	}
	return out
}
