package cluster

import (
	"encoding/binary"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	pb "go.etcd.io/raft/v3/raftpb"
)

// bigMessage is a message that goes in pieces. It refers to the data of the
// entries in it rather than holding a copy, and each piece is made when the
// socket has room for it: so a value of 500 MB is never copied in one go, which
// would take the better span of an election timeout, for every peer.
type bigMessage struct {
	t     frameType
	spans [][]byte // still to go; immutable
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

// size is what all its frames will take.
func (m *bigMessage) size() int {
	pieces := (m.left + pieceBytes - 1) / pieceBytes
	return m.left + pieces*(frameHeaderSize+pieceHeaderSize)
}

// appendPiece appends the frame of the next piece.
func (m *bigMessage) appendPiece(b []byte) []byte {
	at := len(b)
	n := min(m.left, pieceBytes)
	m.left -= n
	b = append(beginFrame(b, fPiece), byte(m.t))
	b = binary.LittleEndian.AppendUint32(b, uint32(m.left))
	for n > 0 {
		k := min(n, len(m.spans[0]))
		b = append(b, m.spans[0][:k]...)
		n -= k
		if m.spans[0] = m.spans[0][k:]; len(m.spans[0]) == 0 {
			m.spans = m.spans[1:]
		}
	}
	endFrame(b, at)
	return b
}

// Fields of raft's messages, by their numbers in raft.proto.
const (
	messageEntries = 7
	entryData      = 4
)

// raftSpans encodes a message with entries for a group. The entries come last,
// which protobuf allows; only their data is not copied.
func raftSpans(group uint32, m *pb.Message) ([][]byte, error) {
	entries := m.Entries
	m.Entries = nil
	b, err := proto.MarshalOptions{}.MarshalAppend(binary.LittleEndian.AppendUint32(nil, group), m)
	m.Entries = entries
	if err != nil {
		return nil, err
	}
	var spans [][]byte
	var header []byte
	for _, e := range entries {
		// e itself may be read by another goroutine, which writes it to the log.
		header, err = proto.MarshalOptions{}.MarshalAppend(header[:0], &pb.Entry{Term: e.Term, Index: e.Index, Type: e.Type})
		if err != nil {
			return nil, err
		}
		data := e.GetData()
		if data != nil {
			header = protowire.AppendTag(header, entryData, protowire.BytesType)
			header = protowire.AppendVarint(header, uint64(len(data)))
		}
		b = protowire.AppendTag(b, messageEntries, protowire.BytesType)
		b = protowire.AppendVarint(b, uint64(len(header)+len(data)))
		b = append(b, header...)
		if len(data) < pieceBytes/8 {
			b = append(b, data...)
			continue
		}
		spans = append(spans, b, data)
		b = nil
	}
	if len(b) > 0 {
		spans = append(spans, b)
	}
	return spans, nil
}
