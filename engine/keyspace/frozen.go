package keyspace

// Drop empties the space at once, whoever else refers to it. Its snapshots stay readable, and its savepoints must not
// be used any more.
func (s *Space) Drop() { *s = *New(s.seed) }
