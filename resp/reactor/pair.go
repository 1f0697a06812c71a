package reactor

// WritePair is Write for the concatenation of two slices, which it does not copy into one.
func (c *Conn) WritePair(first, second []byte) (int, error) {
	if c.closed {
		return 0, ErrClosed
	}
	if n, ok, err := writePair(c.s, first, second); ok {
		return n, err
	}
	n, err := c.s.write(first)
	if n < len(first) || err != nil {
		return n, err
	}
	k, err := c.s.write(second)
	return n + k, err
}
