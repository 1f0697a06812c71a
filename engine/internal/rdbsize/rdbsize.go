package rdbsize

import "github.com/laurocaetano/foxtail/engine/binread"

// These are the RDB types in which Redis, Valkey and Foxtail write large values.
const (
	typeString     = 0
	typeSet        = 2
	typeHash       = 4
	typeZset       = 5
	typeModule     = 7
	typeStream     = 15
	typeList       = 18
	typeStream2    = 19
	typeStream3    = 21
	typeHashValkey = 22
	typeHashTimed  = 24
	typeStream4    = 26
	typeStream5    = 27
	typeSetTimed   = 35
)

// These are the memory overheads, in bytes, of the parts of a value. They exclude the lengths of the strings.
const (
	valueBytes    = 1024
	fieldBytes    = 16
	scoredBytes   = 72 // per sorted set member or field deadline; each also counts its name twice
	blockBytes    = 64
	nodeBytes     = 128
	groupBytes    = 256
	consumerBytes = 160
	sentIDBytes   = 160
	pendingBytes  = 2 * 96 // The decoder holds a second copy of a group's pending entries.
)

// Of returns an upper bound of the memory for decoding a value, which starts with its RDB type. listFill is
// list-max-listpack-size, and work is called for each element. isKnown is false for a truncated value, for module
// types other than Bloom filters and JSON text, and for the compact encodings of small values.
func Of(value []byte, listFill int, work func(steps int)) (bytes int, isKnown bool) {
	r := reader{Reader: binread.Reader{Rest: value}, work: work}
	// The terms of each sum consume the fields in the order of the RDB format. r.text returns the length of a string.
	// r.skip(8) skips a score or a time, and returns 0. A score or a deadline adds two copies of the element's name.
	switch kind := r.Byte(); kind {
	case typeString:
		bytes = r.text()
	case typeSet:
		bytes = r.sum(func() int { return fieldBytes + r.text() })
	case typeHash:
		bytes = r.sum(func() int { return fieldBytes + r.text() + r.text() })
	case typeZset:
		bytes = r.sum(func() int { return scoredBytes + 2*r.text() + r.skip(8) })
	case typeSetTimed:
		bytes = r.skip(8) + r.sum(r.timedField)
	case typeHashTimed:
		bytes = r.skip(8) + r.sum(func() int { return r.timedField() + r.text() })
	case typeHashValkey:
		bytes = r.sum(func() int { return fieldBytes + scoredBytes + 3*r.text() + r.text() + r.skip(8) })
	case typeList:
		bytes = r.sum(func() int { return r.skipNumbers(1) + r.text() + blockBytes })
		// Any two adjacent list blocks together hold more than 4 KiB. A listFill of 0 or more also limits the number
		// of elements per block, and each element takes at least two bytes of the payload.
		blocks := bytes / (2 << 10)
		if listFill >= 0 {
			blocks += bytes / 2 / max(listFill, 1)
		}
		bytes += blockBytes * blocks
	case typeStream, typeStream2, typeStream3, typeStream4, typeStream5:
		bytes = r.stream(kind)
	case typeModule:
		bytes = r.module()
	default:
		return 0, false
	}

	return valueBytes + bytes + r.expandedMax, !r.Failed
}

// reader parses an RDB-encoded value without building it. Most methods return the bytes of memory that the parsed part
// would need.
type reader struct {
	binread.Reader
	work        func(steps int)
	expandedMax int // the largest decompressed size of a string, which needs a temporary buffer
}

// length reads an RDB length field. If isSpecial is true, n is not a length, but identifies the encoding of an integer
// or a compressed string.
func (r *reader) length() (n uint64, isSpecial bool) {
	head := r.Byte()
	n, more := uint64(head&63), uint64(0)
	switch head >> 6 {
	case 1:
		more = 1
	case 2:
		n, more = 0, 4<<(head&1)
	}
	for _, b := range r.Take(more) {
		n = n<<8 | uint64(b)
	}
	return n, head>>6 == 3
}

func (r *reader) number() uint64 {
	n, _ := r.length()
	return n
}

// text reads a string, and returns its decoded length, or the greatest possible length for an integer.
func (r *reader) text() int {
	const compressed, gainMax = 3, 88 // Three bytes of LZF yield at most 264.
	n, isSpecial := r.length()
	switch {
	case !isSpecial:
		return len(r.Take(n))
	case n < compressed:
		return r.skip(1<<n) + [...]int{len("-128"), len("-32768"), len("-2147483648")}[n]
	}
	packed, claimed := r.number(), r.number()
	size := int(min(claimed, uint64(len(r.Take(packed)))*gainMax))
	r.expandedMax = max(r.expandedMax, size)
	return size
}

func (r *reader) skip(bytes uint64) int {
	r.Take(bytes)
	return 0
}

func (r *reader) skipNumbers(n int) int {
	for range n {
		r.number()
	}
	return 0
}

// sum reads a count, calls item that many times, and returns the sum of the results. Each item consumes at least one
// byte of the input, so a corrupt count cannot cause unbounded work.
func (r *reader) sum(item func() int) (bytes int) {
	for n := r.number(); n > 0 && !r.Failed; n-- {
		bytes += item()
		r.work(1)
	}
	return bytes
}

func (r *reader) timedField() int {
	if deadline := r.number(); deadline == 0 {
		return fieldBytes + r.text()
	}
	return fieldBytes + scoredBytes + 3*r.text()
}

// stream reads the RDB value of a stream, and returns the memory needed to decode the value. Later RDB types have more
// fields. The skip methods return 0, and appear in the sums only to consume the fields in order.
func (r *reader) stream(kind byte) (bytes int) {
	streamNumbers, groupNumbers, consumerTimes := 3, 2, uint64(8)
	if kind >= typeStream2 {
		streamNumbers, groupNumbers = 8, 3
	}
	if kind >= typeStream3 {
		consumerTimes = 16
	}

	id := func() int { return r.skip(16) }
	bytes = r.sum(func() int { return nodeBytes + r.text() + r.text() }) + r.skipNumbers(streamNumbers)

	// Each consumer group has its pending entries (ID, delivery time, delivery count), and then its consumers (name,
	// times, pending IDs).
	bytes += r.sum(func() int {
		group := groupBytes + r.text() + r.skipNumbers(groupNumbers)
		group += r.sum(func() int { return pendingBytes + id() + r.skip(8) + r.skipNumbers(1) })
		group += r.sum(func() int { return consumerBytes + r.text() + r.skip(consumerTimes) + r.sum(id) })
		if kind >= typeStream5 {
			r.sum(id)
		}
		return group
	})

	// The producers of XADD IDMP follow, each with the IDs that it has sent.
	if kind >= typeStream4 {
		bytes += r.skipNumbers(2) + r.sum(func() int {
			return sentIDBytes + r.text() + r.sum(func() int { return sentIDBytes + r.text() + r.skipNumbers(2) })
		})
	}
	return bytes
}
