// Package raftwire encodes and decodes raft's messages with few allocations, and without copying the data of large
// entries. It also validates received messages, and merges delayed ones.
package raftwire

import (
	"encoding/binary"

	"google.golang.org/protobuf/encoding/protowire"

	pb "go.etcd.io/raft/v3/raftpb"
)

// LentMin is the size from which a span is sent from its own memory.
const LentMin = 32 << 10

// Fields of raft's messages, by their numbers in raft.proto.
const (
	MessageEntries = 7
	EntryData      = 4
)

// Spans encodes a group ID and a message as slices that are to be sent in order. The data of a large entry is a slice
// of its own, and is not copied. The entries come last, because protobuf allows any order of fields.
func Spans(group uint32, m *pb.Message) ([][]byte, error) {
	entries := m.Entries
	m.Entries = nil
	b, err := Append(binary.LittleEndian.AppendUint32(nil, group), m)
	m.Entries = entries
	if err != nil {
		return nil, err
	}

	var spans [][]byte
	for _, e := range entries {
		b = appendEntryHead(b, e)
		data := e.GetData()
		if len(data) < LentMin {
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

// LastField returns the bytes of the field with this number, and the fields before it. Both are nil unless the field
// occurs once, at the end of b.
func LastField(b []byte, number protowire.Number) (before, field []byte) {
	for at := 0; at < len(b); {
		n, t, size := protowire.ConsumeField(b[at:])
		isFinalBytesField := t == protowire.BytesType && at+size == len(b)
		if size < 0 || n == number && !isFinalBytesField {
			break
		}

		if n == number {
			_, _, tagSize := protowire.ConsumeTag(b[at:])
			field, _ = protowire.ConsumeBytes(b[at+tagSize:])
			return b[:at], field[:len(field):len(field)]
		}
		at += size
	}
	return nil, nil
}
