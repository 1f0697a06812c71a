package value

import "slices"

// A long element of a list or stream may be shared with the buffer in which it arrived, instead of being copied into
// a block or node. An empty string then holds its position. Nodes of a cluster differ in which elements they share, so
// sizes and encodings always treat the element as if it were in place.

// sharedMin is the length from which a list or stream may hold an element by reference instead of copying it. Such an
// element is too long to share a list block with another element.
const sharedMin = 64 << 10

// placeholderSize is the encoded size of the empty string.
const placeholderSize = 2

// packParts is a sequence of encoded listpack elements, held in several slices so that long elements need not be
// copied.
type packParts [][]byte

// withShared appends a long string as a listpack element without copying it. The header, the text and the trailing
// length become three parts.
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

// parts writes the concatenation of the slices in p, prefixed with its total length.
func (flush flusher) parts(buf []byte, p packParts) []byte {
	buf = appendLength(buf, p.size())
	for _, part := range p {
		buf = flush.raw(buf, part)
	}
	return buf
}

// packParts writes a Redis listpack as an RDB string. p holds its n encoded elements in several slices.
func (out rdbOutput) packParts(dst []byte, p packParts, n int) []byte {
	if p.size() > lzfMax {
		return out.longPack(dst, p, n)
	}
	return out.pack(dst, slices.Concat(p...), n)
}
