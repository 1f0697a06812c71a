package reactor

// Peek returns the input that Wait has already read ahead for this connection, if any, without consuming it. The
// result is valid until the next Wait.
func (c *Conn) Peek() []byte {
	if s, has := c.s.(interface{ peek() []byte }); has {
		return s.peek()
	}
	return nil
}
