package reactor

// IsFlushed reports whether the operating system has taken all data that Write has accepted, so that the data is sent
// even if this process dies. The result is false after a failed write. IsFlushed may be called after Close.
func (c *Conn) IsFlushed() bool { return c.s.isFlushed() }
