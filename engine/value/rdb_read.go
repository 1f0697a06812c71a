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
	itemRoom int64 // decompression limit for each item, in bytes, if nextItem resets the limit

	mends  bool // wrong stream counters are repaired instead of causing an error
	mended bool // a wrong counter has been found

	meter     RDBMeter
	steps     int        // work not yet reported to the meter
	size      func() int // returns the memory of the partly built value; nil before building starts
	expanded  int        // bytes of the last string that was decompressed
	aside     int        // temporary bytes of data that has not been added to the value yet
	nextCheck int        // memory use in bytes at which meter.Fits is called next

	scratch *rdbScratch // temporary buffers, set only while a non-string value is read
}

// rdbScratch is the temporary memory for reading one value.
type rdbScratch struct {
	digits   [2][intTextMax]byte
	expanded [2][]byte
	loader   tableLoader
}

var rdbScratches = sync.Pool{New: func() any { return new(rdbScratch) }}

// newMemory, passed instead of the index of an rdbScratch buffer, requests a fresh allocation.
const newMemory = -1

// nextItem prepares for the next item of a collection. It advances the input buffer of a streamed payload, and resets
// the decompression limit if that limit applies per item.
func (d *rdbReader) nextItem() {
	if d.IsStreaming() || d.meter.LimitsEachItem {
		d.room = d.itemRoom
		d.Advance()
	}
}

// agrees records the result of a consistency check on a counter. It returns true if decoding may continue, because the
// counter is right or the reader is allowed to repair it.
func (d *rdbReader) agrees(right bool) bool {
	d.mended = d.mended || !right
	return right || d.mends
}

// length reads an RDB length. If special is true, n is not a length but identifies a string encoding, such as rdbInt8
// or rdbLZF.
func (d *rdbReader) length() (n uint64, special bool) {
	// The top two bits select the form. The other six bits belong to the number, except in the 32-bit and 64-bit forms.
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

// number reads an unsigned integer in the RDB length encoding. It fails on the marker of an integer-encoded or
// compressed string.
func (d *rdbReader) number() uint64 {
	n, special := d.length()
	if special {
		d.Fail()
		return 0
	}
	return n
}

// string reads an RDB string, which may be plain, integer-encoded or compressed. The result may alias the input.
func (d *rdbReader) string() []byte { return d.transient(newMemory) }

// transient reads an RDB string, using scratch buffer 0 or 1 if the string needs decoding. The result is valid only
// until the same buffer is used again or the value ends.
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

// lzfGain is the maximum expansion ratio of LZF: three input bytes can produce 264 output bytes.
const lzfGain = 88

// compressed reads an LZF string: its compressed size, its original size and the data. It expands the string into the
// given scratch buffer. The untrusted size is checked before any memory is allocated.
func (d *rdbReader) compressed(buffer int) []byte {
	packed, size := d.number(), d.number()
	in := d.Take(packed)
	if d.Failed || size > packed*lzfGain || size > uint64(max(d.room, 0)) {
		d.Fail()
		return nil
	}

	d.room, d.expanded = d.room-int64(size), int(size)
	// reserve includes d.expanded in its check of the memory limit.
	if !d.reserve(0) {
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
		// This length stands for NaN, which is not a valid score.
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
