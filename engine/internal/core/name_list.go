package core

import "encoding/binary"

// nameList collects the names of keys for a reply, in chunks without pointers. A slice of a million slices would stop
// every goroutine for a tenth of a second when it grows during a garbage collection.
type nameList struct {
	chunks [][]byte // of: length, as a uvarint; bytes
	n      int
}

const nameChunkBytes = 64 << 10

// len returns the number of names.
func (s *nameList) len() int { return s.n }

// add appends a copy of a name, preceded by its length. If the last chunk is full, add starts a new chunk. Chunk sizes
// double from 512 bytes up to nameChunkBytes, but a chunk always holds at least the whole name.
func (s *nameList) add(name []byte) {
	last, need := len(s.chunks)-1, len(name)+binary.MaxVarintLen64
	if last < 0 || cap(s.chunks[last])-len(s.chunks[last]) < need {
		size := 512
		if last >= 0 {
			size = min(2*cap(s.chunks[last]), nameChunkBytes)
		}
		s.chunks = append(s.chunks, make([]byte, 0, max(size, need)))
		last++
	}
	s.chunks[last] = append(binary.AppendUvarint(s.chunks[last], uint64(len(name))), name...)
	s.n++
}

// each calls f for the names in the order in which they were added.
func (s *nameList) each(f func(name []byte)) {
	for _, b := range s.chunks {
		for len(b) > 0 {
			nameLen, prefixLen := binary.Uvarint(b)
			f(b[prefixLen : prefixLen+int(nameLen)])
			b = b[prefixLen+int(nameLen):]
		}
	}
}
