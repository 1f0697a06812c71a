package value

import (
	"cmp"
	"slices"
)

// Immutable is a callback that lets a stream keep a long value by reference. It returns the value's bytes in memory
// that will never change, or nil if the value must be copied.
type Immutable func(value []byte) []byte

// shared returns bytes that the stream may keep by reference, or nil if the value must be copied. Short values are
// always copied, as are all values if f is nil.
func (f Immutable) shared(value []byte) []byte {
	if f == nil || len(value) < sharedMin {
		return nil
	}
	return f(value)
}

// sharedValue is a long field value that a stream node holds by reference, outside its buffer (shared.go).
type sharedValue struct {
	pos     int // offset of the value's placeholder in the node's buffer
	text    []byte
	outside int // bytes by which the buffer would grow if this and all earlier values were inlined
}

// size returns the node's encoded size, counting values that are held by reference as if they were in buf.
func (n *streamNode) size() int { return len(n.buf) + n.outside() }

func (n *streamNode) outside() int {
	if len(n.shared) == 0 {
		return 0
	}
	return n.shared[len(n.shared)-1].outside
}

// appendValue encodes a field value into b, which will become n.buf. A long immutable value is held by reference, and
// only a placeholder is appended.
func (n *streamNode) appendValue(b, value []byte, immutable Immutable) []byte {
	text := immutable.shared(value)
	if text == nil {
		return appendElement(b, value)
	}
	outside := n.outside() + elementSize(text) - placeholderSize
	n.shared = append(n.shared, sharedValue{len(b), slices.Clip(text), outside})
	return appendElement(b, nil)
}

// valueAt returns the field value at offset pos and the offset of the next element. It resolves the placeholder of a
// value that is held by reference.
func (n *streamNode) valueAt(pos int) (Element, int) {
	if len(n.shared) > 0 {
		byPosition := func(v sharedValue, pos int) int { return cmp.Compare(v.pos, pos) }
		if i, found := slices.BinarySearchFunc(n.shared, pos, byPosition); found {
			return Element{Str: n.shared[i].text}, pos + placeholderSize
		}
	}
	return elementAt(n.buf, pos)
}

// appendParts appends the node's encoded elements to p, replacing each placeholder with the long value that it stands
// for.
func (n *streamNode) appendParts(p packParts) packParts {
	from := 0
	for _, v := range n.shared {
		p, from = append(p, n.buf[from:v.pos]).withShared(v.text), v.pos+placeholderSize
	}
	return append(p, n.buf[from:])
}
