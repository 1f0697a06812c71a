package value

import "bytes"

// Most nodes of a stream have no removed entries, and the same fields in all entries. Such a node is checked here in
// one pass instead of three. Any other node, valid or not, is left to rdbReader.streamNode.

// plainNodeReader reads the untrusted listpack elements of a stream node on the fast path. A malformed or
// non-canonical element sets failed and moves the reader to the end.
type plainNodeReader struct {
	buf    []byte
	pos    int
	failed bool
}

func (r *plainNodeReader) fail() { r.pos, r.failed = len(r.buf), true }

// int reads an integer in its shortest form.
func (r *plainNodeReader) int() int64 {
	if b := r.buf[r.pos:]; len(b) >= 2 && b[0] < 0x80 && b[1] == 1 {
		r.pos += 2
		return int64(b[0])
	}
	pos := r.pos
	r.skip(1)
	if r.failed {
		return 0
	}
	e, _ := elementAt(r.buf, pos)
	if !e.IsInt || r.pos-pos != intElementSize(e.Num) {
		r.fail()
	}
	return e.Num
}

// skip validates and passes over n listpack elements.
func (r *plainNodeReader) skip(n int) {
	for ; n > 0; n-- {
		b := r.buf[r.pos:]
		if len(b) == 0 {
			r.fail()
			return
		}

		// The fast path is a short string: the byte 0x80 + length, the text, and a byte with the size of both.
		size := int(b[0]) - 0x80 + 2
		if b[0]&0xC0 != 0x80 || size > len(b) || int(b[size-1]) != size-1 {
			if size = elementSizeAt(b); size < 0 {
				r.fail()
				return
			}
		}
		r.pos += size
	}
}

// plainStreamNode is the fast path that builds a stream node from the listpack elements in buf; total is their
// declared count. It returns nil unless the node is small and valid, has no deleted entries, and has the same fields
// in all entries.
func plainStreamNode(o *cowToken, id StreamID, buf []byte, total int) *streamNode {
	r := plainNodeReader{buf: buf}
	live, dead := r.int(), r.int()
	start := r.pos
	fields := r.int()
	if len(buf) > adoptedBytesMax || dead != 0 {
		return nil
	}

	// Besides the field names, the head has two counters, the field count and a zero. Besides its values, an entry has
	// flags, two parts of an ID and an element count.
	hasPlausibleCounts := min(live, fields) > 0 && max(live, fields) <= int64(len(buf))
	if !hasPlausibleCounts || int64(total) != 4+fields+live*(fields+4) {
		return nil
	}

	r.skip(int(fields))
	if r.int() != 0 {
		return nil
	}

	head, last := r.pos-start, id
	for i := range live {
		flags, ms, seq := r.int(), r.int(), r.int()
		entry := StreamID{id.Ms + uint64(ms), id.Seq + uint64(seq)}
		r.skip(int(fields))
		if flags != flagSameFields || r.int() != fields+3 {
			return nil
		}

		hasWrongFirstID := i == 0 && entry != id
		isOutOfOrder := i > 0 && !last.Before(entry)
		if hasWrongFirstID || isOutOfOrder {
			return nil
		}
		last = entry
	}
	if r.failed || r.pos != len(buf) {
		return nil
	}

	return &streamNode{token: o, ID: id, last: last, live: int(live), nfields: int(fields), head: head,
		buf: bytes.Clone(buf[start:])}
}

// stepsToSkip returns the steps of metered work for validating or skipping the given number of listpack elements.
func stepsToSkip(elements int) int { return (elements + elementsPerStep - 1) / elementsPerStep }
