package rest

import (
	"strconv"

	"github.com/laurocaetano/foxtail/resp/wire"
)

// commands are some in the Redis protocol, as far as they were not read.
type commands struct {
	pieces [][]byte // before last. A long word is one, and stays where it is.
	last   []byte
	size   int // of pieces
	taken  int // of last

	blob wire.Blob // of the body, which may be a word; the session can take it instead of reading it
}

func (c *commands) len() int { return c.size + len(c.last) - c.taken }

// begin begins a command of so many words.
func (c *commands) begin(words int) { c.count('*', words) }

func (c *commands) count(kind byte, n int) {
	if len(c.last) > pieceMax { // so that it is not copied when it grows
		c.cut()
	}
	c.last = append(strconv.AppendInt(append(c.last, kind), int64(n), 10), '\r', '\n')
}

func (c *commands) cut() {
	c.pieces, c.size, c.last = append(c.pieces, c.last), c.size+len(c.last), nil
}

// add adds words. Those that are longer than pieceMax must not change afterwards.
func (c *commands) add(words ...[]byte) {
	for _, w := range words {
		if c.count('$', len(w)); len(w) > pieceMax || c.blob.Is(w) {
			c.cut()
			c.last = w
			c.cut()
		} else {
			c.last = append(c.last, w...)
		}
		c.last = append(c.last, '\r', '\n')
	}
}

// command adds a whole one.
func (c *commands) command(words ...[]byte) {
	c.begin(len(words))
	c.add(words...)
}

// takeBlob takes the next word, if it is the body in its Blob and has this size.
func (c *commands) takeBlob(size int) (b wire.Blob, ok bool) {
	if len(c.pieces) == 0 || len(c.pieces[0]) != size || !c.blob.Is(c.pieces[0]) {
		return wire.Blob{}, false
	}
	b, c.blob = c.blob, wire.Blob{}
	c.pieces[0], c.pieces, c.size = nil, c.pieces[1:], c.size-size
	return b, true
}

// read takes the first bytes. It stops before a word in a Blob, unless that comes first.
func (c *commands) read(p []byte) (n int) {
	for len(c.pieces) > 0 && n < len(p) {
		if n > 0 && c.blob.Is(c.pieces[0]) {
			return n
		}
		k := copy(p[n:], c.pieces[0])
		if n, c.size, c.pieces[0] = n+k, c.size-k, c.pieces[0][k:]; len(c.pieces[0]) == 0 {
			c.pieces[0], c.pieces = nil, c.pieces[1:]
		}
	}
	k := copy(p[n:], c.last[c.taken:])
	c.taken += k
	return n + k
}
