package reactor

// WriteParts writes three slices, any of which may be empty, as if they were concatenated but without copying them. It
// is meant for large data between a header and a trailer, and is not batched with other writes. As with Write, a short
// count means that the socket is full.
func (c *Conn) WriteParts(parts [3][]byte) (n int, err error) {
	if c.closed {
		return 0, ErrClosed
	}
	if n, ok, err := writeParts(c.s, &parts); ok {
		return n, err
	}
	for _, p := range parts {
		if len(p) == 0 {
			continue
		}
		k, err := c.s.write(p)
		n += k
		if k < len(p) || err != nil {
			return n, err
		}
	}
	return n, nil
}
