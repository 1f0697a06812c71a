package reactor

// WriteParts is Write for the concatenation of three slices, any of which may be empty. It does not copy them into one.
// It is meant for large data between a header and a trailer, and does not wait to be gathered with other writes.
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
		if n += k; k < len(p) || err != nil {
			return n, err
		}
	}
	return n, nil
}
