package rest

import "strconv"

// commands are some in the Redis protocol, as far as they were not read.
type commands struct {
	pieces [][]byte // before last. A long word is one, and stays where it is.
	last   []byte
	size   int // of pieces
	taken  int // of last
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
		if c.count('$', len(w)); len(w) > pieceMax {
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

// read takes the first bytes.
func (c *commands) read(p []byte) (n int) {
	for len(c.pieces) > 0 && n < len(p) {
		k := copy(p[n:], c.pieces[0])
		if n, c.size, c.pieces[0] = n+k, c.size-k, c.pieces[0][k:]; len(c.pieces[0]) == 0 {
			c.pieces[0], c.pieces = nil, c.pieces[1:]
		}
	}
	k := copy(p[n:], c.last[c.taken:])
	c.taken += k
	return n + k
}
