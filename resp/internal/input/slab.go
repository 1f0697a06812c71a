package input

const (
	slabBytesMax = 4 << 10 // of one block of a Slab
	slabSlotsMax = 128
)

// Slab copies the arguments of many commands into few blocks. It refers only to the last ones.
type Slab struct {
	slots [][]byte
	bytes []byte
}

// Keep returns a copy of short arguments, and the result of in.Keep for any others.
func (s *Slab) Keep(in interface{ Keep([][]byte) [][]byte }, args [][]byte) [][]byte {
	size := 0
	for _, a := range args {
		size += len(a)
	}
	if size > slabBytesMax/4 || len(args) > slabSlotsMax/4 {
		return in.Keep(args)
	}

	// A full buffer is replaced and not reused, because earlier results still point into that buffer.
	if size > cap(s.bytes)-len(s.bytes) || s.bytes == nil {
		s.bytes = make([]byte, 0, min(2*(cap(s.bytes)+size), slabBytesMax))
	}
	if len(args) > cap(s.slots)-len(s.slots) {
		s.slots = make([][]byte, 0, min(2*(cap(s.slots)+len(args)), slabSlotsMax))
	}

	bytes, slots := s.bytes, s.slots
	for _, a := range args {
		bytes = append(bytes, a...)
		slots = append(slots, bytes[len(bytes)-len(a):len(bytes):len(bytes)])
	}
	kept := slots[len(s.slots):len(slots):len(slots)]
	s.bytes, s.slots = bytes, slots
	return kept
}

// Emptied returns an empty Slab that reuses the last blocks. REQUIRES: nothing refers to the arguments any more.
func (s *Slab) Emptied() Slab {
	clear(s.slots)
	return Slab{s.slots[:0], s.bytes[:0]}
}
