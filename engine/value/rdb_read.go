package value

import (
	"encoding/binary"
	"math"
	"slices"
	"strconv"
	"sync"
)

// rdbReader reads a payload. Clients can make payloads with a valid checksum, so nothing
// in them is trusted. After the first error it reads zeros.
type rdbReader struct {
	decoder
	room     int64 // how many bytes may still be decompressed
	itemRoom int64 // the same for each item of a payload that is not in memory at once

	mends  bool // counters that contradict what they count are put right, and no error
	mended bool // one was

	meter     RDBMeter
	steps     int        // that meter has not been told
	size      func() int // of the value so far; nil: it has no parts yet
	expanded  int        // bytes of the last string that was decompressed
	aside     int        // bytes that are kept until the value takes them
	nextCheck int        // bytes from which meter is asked again

	scratch *rdbScratch // while a value other than a string is read
}

// rdbScratch is the temporary memory for reading one value.
type rdbScratch struct {
	digits   [2][intTextMax]byte
	expanded [2][]byte
	loader   tableLoader
}

var rdbScratches = sync.Pool{New: func() any { return new(rdbScratch) }}

// newMemory stands for no buffer of rdbScratch.
const newMemory = -1

// nextItem is decoder.Advance. A payload that is read in pieces may have any size, so only its items are bounded.
func (d *rdbReader) nextItem() {
	if d.IsStreaming() {
		d.room = d.itemRoom
		d.Advance()
	}
}

// agrees takes whether a counter is right, and reports whether reading goes on.
func (d *rdbReader) agrees(right bool) bool {
	d.mended = d.mended || !right
	return right || d.mends
}

// length reads a length. special true: n is the form of a string that has no length.
func (d *rdbReader) length() (n uint64, special bool) {
	head := d.Byte()
	switch head >> 6 {
	case rdbLen6 >> 6:
		return uint64(head & 63), false
	case rdbLen14 >> 6:
		return uint64(head&63)<<8 | uint64(d.Byte()), false
	case rdbSpecial >> 6:
		return uint64(head & 63), true
	}
	switch head {
	case rdbLen32:
		if b := d.Take(4); b != nil {
			return uint64(binary.BigEndian.Uint32(b)), false
		}
	case rdbLen64:
		if b := d.Take(8); b != nil {
			return binary.BigEndian.Uint64(b), false
		}
	default:
		d.Fail()
	}
	return 0, false
}

// number reads a length, and fails for a special form.
func (d *rdbReader) number() uint64 {
	n, special := d.length()
	if special {
		d.Fail()
		return 0
	}
	return n
}

// string reads a string in any form. The result may be part of the input.
func (d *rdbReader) string() []byte { return d.transient(newMemory) }

// transient is string whose result is valid only until the same buffer, 0 or 1, is used again or the value ends.
func (d *rdbReader) transient(buffer int) []byte {
	if b := d.Rest; len(b) > 0 && b[0] < 1<<6 && int(b[0]) < len(b) { // the most frequent form, too short for a step
		end := 1 + int(b[0])
		d.Rest = b[end:]
		return b[1:end:end]
	}
	n, special := d.length()
	if !special {
		s := d.Take(n)
		d.did(len(s) / checksumBytesPerStep)
		return s
	}
	switch n {
	case rdbInt8:
		return d.intText(int64(int8(d.Byte())), buffer)
	case rdbInt16:
		if b := d.Take(2); b != nil {
			return d.intText(int64(int16(binary.LittleEndian.Uint16(b))), buffer)
		}
	case rdbInt32:
		if b := d.Take(4); b != nil {
			return d.intText(int64(int32(binary.LittleEndian.Uint32(b))), buffer)
		}
	case rdbLZF:
		return d.compressed(buffer)
	default:
		d.Fail()
	}
	return nil
}

func (d *rdbReader) intText(n int64, buffer int) []byte {
	if buffer == newMemory {
		return strconv.AppendInt(nil, n, 10)
	}
	return strconv.AppendInt(d.scratch.digits[buffer][:0], n, 10)
}

// memoryFor returns an empty slice with a capacity of exactly size bytes.
func (d *rdbReader) memoryFor(size, buffer int) []byte {
	if buffer == newMemory || size == 0 || size > bufferBytesMax {
		return make([]byte, 0, size)
	}
	b := &d.scratch.expanded[buffer]
	*b = slices.Grow(*b, size)
	return (*b)[:0:size]
}

// lzfGain is the most bytes that one byte of LZF stands for: three stand for up to 264.
const lzfGain = 88

func (d *rdbReader) compressed(buffer int) []byte {
	packed, size := d.number(), d.number()
	in := d.Take(packed)
	if d.Failed || size > packed*lzfGain || size > uint64(max(d.room, 0)) {
		d.Fail()
		return nil
	}
	if d.room, d.expanded = d.room-int64(size), int(size); !d.reserve(0) {
		return nil
	}
	out, ok := lzfExpand(d.memoryFor(int(size), buffer), in, d.work)
	if !ok || uint64(len(out)) != size {
		d.Fail()
		return nil
	}
	return out
}

// scoreText reads a score in the old form: a byte for the length, then the text.
func (d *rdbReader) scoreText() float64 {
	switch n := d.Byte(); n {
	case 255:
		return math.Inf(-1)
	case 254:
		return math.Inf(1)
	case 253:
		d.Fail()
		return 0
	default:
		f, ok := ParseFloat(d.Take(uint64(n)))
		if !ok {
			d.Fail()
		}
		return f
	}
}
