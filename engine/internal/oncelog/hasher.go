package oncelog

import (
	"encoding/binary"

	"github.com/zeebo/xxh3"
)

// Hasher tells commands apart. Its result is stored, so the hashed bytes must stay the same. It collects short
// input, because hashing that in one call is much quicker than streaming it.
type Hasher struct {
	pending   []byte
	streaming bool // stream has the bytes before pending
	stream    xxh3.Hasher
}

const hashPendingMax = 4 << 10

// Add adds a command that runs in a database.
func (h *Hasher) Add(db int, args [][]byte) {
	for _, a := range args {
		p := binary.AppendUvarint(binary.AppendUvarint(h.pending, uint64(db)), uint64(len(args)))
		if p = binary.AppendUvarint(p, uint64(len(a))); len(p)+len(a) <= hashPendingMax {
			h.pending = append(p, a...)
			continue
		}
		if !h.streaming {
			h.stream.Reset()
		}
		_, _ = h.stream.Write(p) // it never fails
		_, _ = h.stream.Write(a)
		h.pending, h.streaming = p[:0], true
	}
}

// Sum returns the hash of the commands that were added since the last call.
func (h *Hasher) Sum() uint64 {
	pending, streaming := h.pending, h.streaming
	if h.pending, h.streaming = pending[:0], false; !streaming {
		return xxh3.Hash(pending)
	}
	_, _ = h.stream.Write(pending)
	return h.stream.Sum64()
}
