package value

import "slices"

// A long element of a list or stream may be shared with the buffer in which it arrived, instead of being copied into
// a block or node. An empty string then holds its position. Nodes of a cluster differ in which elements they share, so
// sizes and encodings always treat the element as if it were in place.

// sharedMin is the length from which an element may be shared. No block of a list has room for such an element beside
// another one.
const sharedMin = 64 << 10

// placeholderSize is the encoded size of the empty string.
const placeholderSize = 2

// packParts is a run of encoded elements, cut into parts.
type packParts [][]byte

// withShared appends the encoding of a shared element.
func (p packParts) withShared(text []byte) packParts {
	var head [elementHeadMax]byte
	n, _ := elementHead(&head, text)
	back := make([]byte, backLen(n+len(text)))
	putBackLen(back, n+len(text))
	return append(p, head[:n], text, back)
}

func (p packParts) size() (n int) {
	for _, part := range p {
		n += len(part)
	}
	return n
}

// parts is flusher.bytes for the concatenation of p.
func (flush flusher) parts(buf []byte, p packParts) []byte {
	buf = appendLength(buf, p.size())
	for _, part := range p {
		buf = flush.raw(buf, part)
	}
	return buf
}

// packParts is pack for the concatenation of p.
func (out rdbOutput) packParts(dst []byte, p packParts, n int) []byte {
	if p.size() > lzfMax {
		return out.longPack(dst, p, n)
	}
	return out.pack(dst, slices.Concat(p...), n)
}
