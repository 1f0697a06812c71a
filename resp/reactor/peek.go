package reactor

// Peek returns the beginning of what Read will return, if Wait has got it already. It is valid until the next Wait.
func (c *Conn) Peek() []byte {
	if s, has := c.s.(interface{ peek() []byte }); has {
		return s.peek()
	}
	return nil
}
