package rest

import (
	"strconv"

	"github.com/laurocaetano/foxtail/resp/wire"
)

// commands buffers the RESP-encoded commands of an HTTP request until the session has read them.
type commands struct {
	pieces [][]byte // the data before last; a long argument is its own piece and is not copied
	last   []byte
	size   int // total bytes in pieces
	taken  int // bytes of last that have been read

	blob wire.Blob // the body's buffer; if the body is an argument, the session can take it without a copy
}

func (c *commands) len() int { return c.size + len(c.last) - c.taken }

// begin writes the array header for a command with the given number of words.
func (c *commands) begin(words int) { c.count('*', words) }

func (c *commands) count(kind byte, n int) {
	if len(c.last) > pieceMax { // start a new piece, so that append does not copy a large buffer
		c.cut()
	}
	c.last = append(strconv.AppendInt(append(c.last, kind), int64(n), 10), '\r', '\n')
}

func (c *commands) cut() {
	c.pieces = append(c.pieces, c.last)
	c.size += len(c.last)
	c.last = nil
}

// add appends arguments to the current command. Arguments longer than gatherMax are not copied, so they must not
// change afterwards. Only a large body, which has its own memory, can hold such an argument.
func (c *commands) add(words ...[]byte) {
	for _, w := range words {
		c.count('$', len(w))
		if len(w) > gatherMax || c.blob.Is(w) {
			c.cut()
			c.last = w
			c.cut()
		} else {
			c.last = append(c.last, w...)
		}
		c.last = append(c.last, '\r', '\n')
	}
}

// command appends a complete command.
func (c *commands) command(words ...[]byte) {
	c.begin(len(words))
	c.add(words...)
}

// takeBlob removes and returns the buffer of the request body, if the body is the next unread argument and has the
// given size.
func (c *commands) takeBlob(size int) (b wire.Blob, ok bool) {
	if len(c.pieces) == 0 || len(c.pieces[0]) != size || !c.blob.Is(c.pieces[0]) {
		return wire.Blob{}, false
	}
	b, c.blob = c.blob, wire.Blob{}
	c.pieces[0] = nil
	c.pieces = c.pieces[1:]
	c.size -= size
	return b, true
}

// read moves the next unread bytes into p. If it has already copied bytes, it stops before an argument in a Blob, so
// that the session can take that argument without a copy.
func (c *commands) read(p []byte) (n int) {
	for len(c.pieces) > 0 && n < len(p) {
		if n > 0 && c.blob.Is(c.pieces[0]) {
			return n
		}
		k := copy(p[n:], c.pieces[0])
		n += k
		c.size -= k
		c.pieces[0] = c.pieces[0][k:]
		if len(c.pieces[0]) == 0 {
			c.pieces[0], c.pieces = nil, c.pieces[1:]
		}
	}
	k := copy(p[n:], c.last[c.taken:])
	c.taken += k
	return n + k
}
