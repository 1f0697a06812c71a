package cluster

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"google.golang.org/protobuf/proto"

	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/laurocaetano/foxtail/cluster/internal/raftwire"
	"github.com/laurocaetano/foxtail/engine/binread"
)

const (
	piecesKept = 2 << 20 // the largest buffer of a big message that is kept for the next one
	// piecesRoom lies in front of a message, so that a forwarded proposal can become an entry where it is.
	piecesRoom = 8
)

// reassembly puts a big message together. Most of its bytes are read from the socket straight into place.
type reassembly struct {
	buf   []byte // piecesRoom, and the message so far; empty between messages
	of    frameType
	total int // len(buf) when the message is complete

	// The frame that is being read into place.
	lacking      int
	sum, wantSum uint32
}

// add takes the payload of an fPiece frame, except for its last lacking bytes.
func (p *reassembly) add(payload []byte, lacking int) error {
	f := binread.Reader{Rest: payload}
	of, left := frameType(f.Byte()), int(f.Uint32())
	total := max(len(p.buf), piecesRoom) + len(f.Rest) + lacking + left
	if f.Failed || len(p.buf) > 0 && (of != p.of || total != p.total) || total > piecesRoom+messageBytesMax {
		return fmt.Errorf("%w: a fragment is out of order", errFrame)
	}
	if len(p.buf) == 0 {
		if cap(p.buf) < total {
			p.buf = unclearedBytes(total)
		}
		p.buf, p.of, p.total = p.buf[:piecesRoom], of, total
	}
	p.buf, p.lacking = append(p.buf, f.Rest...), lacking
	return nil
}

// beginsPiece reports whether b has the headers of an fPiece frame.
func beginsPiece(b []byte) bool {
	return len(b) >= frameHeaderSize+pieceHeaderSize && frameType(b[framePrefix]) == fPiece &&
		b[framePrefix+1] == frameVersion
}

// beginFrame takes the beginning of an fPiece frame, whose length splitFrame has checked. The rest goes to space.
func (p *reassembly) beginFrame(b []byte) error {
	p.sum, p.wantSum = frameSum(b), binary.LittleEndian.Uint32(b[4:])
	return p.add(b[frameHeaderSize:], framePrefix+int(binary.LittleEndian.Uint32(b))-len(b))
}

// space returns where the rest of the frame belongs.
func (p *reassembly) space() []byte { return p.buf[len(p.buf) : len(p.buf)+p.lacking] }

// filled takes over n bytes that were read into space.
func (p *reassembly) filled(n int) error {
	p.sum = crc32.Update(p.sum, crcTable, p.space()[:n])
	p.buf, p.lacking = p.buf[:len(p.buf)+n], p.lacking-n
	if p.lacking == 0 && p.sum != p.wantSum {
		return fmt.Errorf("%w: wrong checksum", errFrame)
	}
	return nil
}

func (p *reassembly) isComplete() bool { return len(p.buf) > 0 && len(p.buf) == p.total }

// offer is the buffer of the big message that is being handled, which ends with that message; else nil.
type offer []byte

// take returns the buffer for the handler to keep, if it holds little else than the size bytes that the handler needs.
// Otherwise the result is nil, and the buffer is reused.
func (o *offer) take(size int) (buf []byte) {
	if size >= sharedMin && size >= cap(*o)-cap(*o)/32 {
		buf, *o = *o, nil
	}
	return buf
}

// unmarshalRaft decodes a message. If that has one large entry, the entry's data stays in the buffer on offer.
func unmarshalRaft(b []byte, m *pb.Message, o *offer) error {
	if len(b) < sharedMin {
		return proto.Unmarshal(b, m)
	}
	head, entry := raftwire.LastField(b, raftwire.MessageEntries)
	entryHead, data := raftwire.LastField(entry, raftwire.EntryData)
	if o.take(len(data)) == nil {
		return proto.Unmarshal(b, m)
	}
	e := &pb.Entry{}
	err := errors.Join(proto.Unmarshal(head, m), proto.Unmarshal(entryHead, e))
	e.Data, m.Entries = data, []*pb.Entry{e}
	return err
}
