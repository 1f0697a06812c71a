package cluster

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"runtime"
	"slices"

	pb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/laurocaetano/foxtail/cluster/internal/raftwire"
	"github.com/laurocaetano/foxtail/engine/binread"
)

// bigMessage is a large message that is sent as a series of smaller frames, called pieces. It refers to the entries'
// data instead of holding a copy, and each piece is built when the socket has room for it. So a value of 500 MB is
// never copied at once, which would take most of an election timeout for every peer.
type bigMessage struct {
	frameType   frameType
	spans       [][]byte // the data that is still unsent; immutable
	unsentBytes int
}

func newBigMessage(t frameType, spans ...[]byte) *bigMessage {
	m := &bigMessage{frameType: t, spans: spans}
	for _, p := range spans {
		m.unsentBytes += len(p)
	}
	return m
}

const pieceHeaderSize = 1 + 4

// appendPiece appends the next frame of the message to b. If the frame ends with a large slice of the message's data,
// that slice is not copied but returned as uncopiedTail, and the caller must send it directly after b.
func (m *bigMessage) appendPiece(b []byte) (_, uncopiedTail []byte) {
	frameStart := len(b)
	// A piece starts with the message's type and a 4-byte count of the bytes still to come, which is filled in below.
	b = append(beginFrame(b, fPiece), byte(m.frameType), 0, 0, 0, 0)
	for freeBytes := pieceBytes; freeBytes > 0 && len(m.spans) > 0 && uncopiedTail == nil; {
		k := min(freeBytes, len(m.spans[0]))
		if k >= raftwire.LentMin {
			uncopiedTail = m.spans[0][:k]
		} else {
			b = append(b, m.spans[0][:k]...)
		}
		freeBytes -= k
		m.unsentBytes -= k
		if m.spans[0] = m.spans[0][k:]; len(m.spans[0]) == 0 {
			m.spans = m.spans[1:]
		}
	}

	f := b[frameStart:]
	binary.LittleEndian.PutUint32(f[frameHeaderSize+1:], uint32(m.unsentBytes))
	// The frame starts with its length and its checksum, of 4 bytes each. Both cover uncopiedTail too.
	binary.LittleEndian.PutUint32(f, uint32(len(f)+len(uncopiedTail)-framePrefix))
	binary.LittleEndian.PutUint32(f[4:], checksumUncached(frameChecksum(f), uncopiedTail))
	return b, uncopiedTail
}

// checksumUncached is crc32.Update for data that is probably not in the CPU cache. The checksum reads three parts of
// each block at once, which hardware prefetching does not follow. Loading the block in order first halves the time.
func checksumUncached(sum uint32, data []byte) uint32 {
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

const (
	reassemblyKeptMax = 2 << 20 // the largest reassembly buffer, in bytes, that is reused for the next message
	// reassemblyPrefixBytes is the number of spare bytes in front of a reassembled message. They make room for an entry
	// header, so that a forwarded proposal becomes a log entry without a copy.
	reassemblyPrefixBytes = 8
)

// reassembly rebuilds a large message that arrives as several frames. Most of the bytes are read from the socket
// directly into the message's buffer.
type reassembly struct {
	buf       []byte // reassemblyPrefixBytes spare bytes, followed by the message so far; empty between messages
	frameType frameType
	total     int // len(buf) when the message is complete

	// These fields describe the frame that is being read directly into buf: the number of missing bytes, the running
	// checksum and the expected checksum.
	missingBytes int
	sum, wantSum uint32
}

// add appends the payload of one fPiece frame to the message. The frame's last missingBytes have not been received yet,
// and so are not in payload.
func (p *reassembly) add(payload []byte, missingBytes int) error {
	f := binread.Reader{Rest: payload}
	messageType := frameType(f.Byte())
	laterPiecesBytes := int(f.Uint32())
	// Every piece of a message must imply the same total size. The total includes spare bytes at the front, which let a
	// forwarded proposal become a log entry without a copy.
	total := max(len(p.buf), reassemblyPrefixBytes) + len(f.Rest) + missingBytes + laterPiecesBytes
	isOfOtherMessage := len(p.buf) > 0 && (messageType != p.frameType || total != p.total)
	if f.Failed || isOfOtherMessage || total > reassemblyPrefixBytes+messageBytesMax {
		return fmt.Errorf("%w: a fragment is out of order", errFrame)
	}

	if len(p.buf) == 0 {
		if cap(p.buf) < total {
			p.buf = unclearedBytes(total)
		}
		p.buf = p.buf[:reassemblyPrefixBytes]
		p.frameType = messageType
		p.total = total
	}

	p.buf = append(p.buf, f.Rest...)
	p.missingBytes = missingBytes
	return nil
}

// beginsPiece reports whether b has the headers of an fPiece frame.
func beginsPiece(b []byte) bool {
	return len(b) >= frameHeaderSize+pieceHeaderSize && frameType(b[framePrefix]) == fPiece &&
		b[framePrefix+1] == frameVersion
}

// beginFrame consumes the start of a partly received fPiece frame, whose length splitFrame has checked. The caller
// reads the rest of the frame into p.readBuffer().
func (p *reassembly) beginFrame(b []byte) error {
	p.sum = frameChecksum(b)
	p.wantSum = binary.LittleEndian.Uint32(b[4:])
	return p.add(b[frameHeaderSize:], framePrefix+int(binary.LittleEndian.Uint32(b))-len(b))
}

// readBuffer returns the part of the message buffer into which the rest of the current frame must be read.
func (p *reassembly) readBuffer() []byte { return p.buf[len(p.buf) : len(p.buf)+p.missingBytes] }

// onBytesRead records that n bytes were read into p.readBuffer(). When the frame is complete, it verifies the frame's
// checksum.
func (p *reassembly) onBytesRead(n int) error {
	p.sum = crc32.Update(p.sum, crcTable, p.readBuffer()[:n])
	p.buf = p.buf[:len(p.buf)+n]
	p.missingBytes -= n
	if p.missingBytes == 0 && p.sum != p.wantSum {
		return fmt.Errorf("%w: wrong checksum", errFrame)
	}
	return nil
}

func (p *reassembly) isComplete() bool { return len(p.buf) > 0 && len(p.buf) == p.total }

// offeredBuffer is the receive buffer of the large message that is being handled, or nil. The message is at the end of
// the buffer. The handler may take over the buffer to avoid a copy.
type offeredBuffer []byte

// take transfers the receive buffer to a message handler that wants to keep size bytes of it. It does so only if size
// is large and nearly fills the buffer. Otherwise take returns nil, and the handler must copy the data, because the
// buffer will be reused.
func (o *offeredBuffer) take(size int) (buf []byte) {
	if size >= sharedBytesMin && size >= cap(*o)-cap(*o)/32 {
		buf, *o = *o, nil
	}
	return buf
}

// unmarshalRaft decodes the Raft message b. If the message consists mostly of one large entry, the entry takes
// over the receive buffer o instead of copying its data.
func unmarshalRaft(b []byte, o *offeredBuffer) (*pb.Message, error) {
	if len(b) < sharedBytesMin {
		return raftwire.Decode(b)
	}
	head, entry := raftwire.LastField(b, raftwire.MessageEntries)
	entryHead, data := raftwire.LastField(entry, raftwire.EntryData)
	if o.take(len(data)) == nil {
		return raftwire.Decode(b)
	}
	m := &pb.Message{}
	e := &pb.Entry{}
	err := errors.Join(proto.Unmarshal(head, m), proto.Unmarshal(entryHead, e))
	e.Data = data
	m.Entries = []*pb.Entry{e}
	return m, err
}
