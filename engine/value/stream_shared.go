package value

import (
	"cmp"
	"slices"
)

// Immutable returns the bytes of a value in memory that never changes, or nil if the value must be copied.
type Immutable func(value []byte) []byte

// shared returns the value in memory that a stream may share, or nil. A nil Immutable shares nothing.
func (f Immutable) shared(value []byte) []byte {
	if f == nil || len(value) < sharedMin {
		return nil
	}
	return f(value)
}

// sharedValue is a value of a stream node that lies elsewhere (shared.go).
type sharedValue struct {
	pos     int // of its placeholder
	text    []byte
	outside int // by how many bytes this value and those before it exceed their placeholders
}

// size returns the length that buf would have with all values in place.
func (n *streamNode) size() int { return len(n.buf) + n.outside() }

func (n *streamNode) outside() int {
	if len(n.shared) == 0 {
		return 0
	}
	return n.shared[len(n.shared)-1].outside
}

// appendValue is appendElement for the value of a field. b is the node's next buf.
func (n *streamNode) appendValue(b, value []byte, immutable Immutable) []byte {
	text := immutable.shared(value)
	if text == nil {
		return appendElement(b, value)
	}
	outside := n.outside() + elementSize(text) - placeholderSize
	n.shared = append(n.shared, sharedValue{len(b), slices.Clip(text), outside})
	return appendElement(b, nil)
}

// valueAt is elementAt for the value of a field.
func (n *streamNode) valueAt(pos int) (Element, int) {
	if len(n.shared) > 0 {
		byPosition := func(v sharedValue, pos int) int { return cmp.Compare(v.pos, pos) }
		if i, found := slices.BinarySearchFunc(n.shared, pos, byPosition); found {
			return Element{Str: n.shared[i].text}, pos + placeholderSize
		}
	}
	return elementAt(n.buf, pos)
}

// appendParts appends the elements of the node, with all values in place.
func (n *streamNode) appendParts(p packParts) packParts {
	from := 0
	for _, v := range n.shared {
		p, from = append(p, n.buf[from:v.pos]).withShared(v.text), v.pos+placeholderSize
	}
	return append(p, n.buf[from:])
}
