package cluster

import (
	"encoding/binary"
	"hash/crc32"
	"runtime"
	"slices"

	"github.com/laurocaetano/foxtail/cluster/internal/raftwire"
)

// bigMessage is a large message that is sent as a series of smaller frames, called pieces. It refers to the entries'
// data instead of holding a copy, and each piece is built when the socket has room for it. So a value of 500 MB is
// never copied at once, which would take most of an election timeout for every peer.
type bigMessage struct {
	t     frameType
	spans [][]byte // the data that is still unsent; immutable
	left  int      // bytes in spans
}

func newBigMessage(t frameType, spans ...[]byte) *bigMessage {
	m := &bigMessage{t: t, spans: spans}
	for _, p := range spans {
		m.left += len(p)
	}
	return m
}

const pieceHeaderSize = 1 + 4

// appendPiece appends the next frame of the message to b. If the frame ends with a large slice of the message's data,
// that slice is not copied but returned as lent, and the caller must send it directly after b.
func (m *bigMessage) appendPiece(b []byte) (_, lent []byte) {
	at := len(b)
	b = append(beginFrame(b, fPiece), byte(m.t), 0, 0, 0, 0)
	for room := pieceBytes; room > 0 && len(m.spans) > 0 && lent == nil; {
		k := min(room, len(m.spans[0]))
		if k >= raftwire.LentMin {
			lent = m.spans[0][:k]
		} else {
			b = append(b, m.spans[0][:k]...)
		}
		room = room - k
		m.left = m.left - k
		if m.spans[0] = m.spans[0][k:]; len(m.spans[0]) == 0 {
			m.spans = m.spans[1:]
		}
	}
	f := b[at:]
	binary.LittleEndian.PutUint32(f[frameHeaderSize+1:], uint32(m.left))
	binary.LittleEndian.PutUint32(f, uint32(len(f)+len(lent)-framePrefix))
	binary.LittleEndian.PutUint32(f[4:], sumUncached(frameSum(f), lent))
	return b, lent
}

// sumUncached is crc32.Update for data that is probably not in the CPU cache. The checksum reads three parts of each
// block at once, which hardware prefetching does not follow. Loading the block in order first halves the time.
func sumUncached(sum uint32, data []byte) uint32 {
	const blockSize, cacheLine = 4032, 64 // hash/crc32 works on such blocks
	for block := range slices.Chunk(data, blockSize) {
		var loaded byte
		for i := 0; i < len(block); i += cacheLine {
			loaded += block[i]
		}
		runtime.KeepAlive(loaded)
		sum = crc32.Update(sum, crcTable, block)
	}
	return sum
}
