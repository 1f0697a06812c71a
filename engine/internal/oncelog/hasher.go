package oncelog

import (
	"encoding/binary"

	"github.com/zeebo/xxh3"
)

// Hasher computes a fingerprint of commands, with which ONCE distinguishes a retry from a different request.
// Fingerprints are persisted, so the hashed encoding must never change. Short input is buffered, because hashing it in
// one call is much faster than streaming.
type Hasher struct {
	pending   []byte
	streaming bool // streaming is true once input has overflowed from pending into stream.
	stream    xxh3.Hasher
}

const hashPendingMax = 4 << 10

// Add adds a command's arguments and its database number to the hash.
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
	h.pending, h.streaming = pending[:0], false
	if !streaming {
		return xxh3.Hash(pending)
	}
	_, _ = h.stream.Write(pending)
	return h.stream.Sum64()
}
