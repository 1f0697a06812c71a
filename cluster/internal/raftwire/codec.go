package raftwire

import (
	"encoding/binary"
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	pb "go.etcd.io/raft/v3/raftpb"
)

// Every write and every read exchanges several small Raft messages, and the protobuf library allocates each numeric
// field of a message separately. The functions of this file produce the same bytes and the same messages as the
// library, with one allocation for all numeric fields of a message. They fall back to the library for snapshots,
// unknown fields and malformed input.

// These are the tags of the fields in raft.proto: the field's number, followed by three bits for its wire type.
const (
	bytesType = byte(protowire.BytesType)

	tagType       = 1 << 3
	tagTo         = 2 << 3
	tagFrom       = 3 << 3
	tagTerm       = 4 << 3
	tagLogTerm    = 5 << 3
	tagIndex      = 6 << 3
	tagEntries    = MessageEntries<<3 | bytesType
	tagCommit     = 8 << 3
	tagReject     = 10 << 3
	tagRejectHint = 11 << 3
	tagContext    = 12<<3 | bytesType

	tagEntryType  = 1 << 3
	tagEntryTerm  = 2 << 3
	tagEntryIndex = 3 << 3
	tagEntryData  = EntryData<<3 | bytesType
)

// isCommon reports whether the Raft message m can be encoded without the protobuf library, which is the case if m has
// no Snapshot, Vote or Responses field.
func isCommon(m *pb.Message) bool { return m.Snapshot == nil && m.Vote == nil && len(m.Responses) == 0 }

// Size returns the number of bytes that Append adds for m.
func Size(m *pb.Message) int {
	if !isCommon(m) {
		return proto.Size(m)
	}
	n := numberSize(m.Type) + numberSize(m.To) + numberSize(m.From) + numberSize(m.Term) + numberSize(m.LogTerm) +
		numberSize(m.Index) + numberSize(m.Commit) + numberSize(m.RejectHint) + bytesSize(m.Context)
	if m.Reject != nil {
		n += 2
	}
	for _, e := range m.Entries {
		n += 1 + protowire.SizeBytes(entrySize(e))
	}
	return n
}

func entrySize(e *pb.Entry) int {
	return numberSize(e.Type) + numberSize(e.Term) + numberSize(e.Index) + bytesSize(e.Data)
}

func numberSize[T ~int32 | uint64](v *T) int {
	if v == nil {
		return 0
	}
	return 1 + protowire.SizeVarint(uint64(*v))
}

func bytesSize(data []byte) int {
	if data == nil {
		return 0
	}
	return 1 + protowire.SizeBytes(len(data))
}

// Append appends the encoding of m to b.
func Append(b []byte, m *pb.Message) ([]byte, error) {
	if !isCommon(m) {
		return proto.MarshalOptions{}.MarshalAppend(b, m)
	}
	b = appendNumber(b, tagType, m.Type)
	b = appendNumber(b, tagTo, m.To)
	b = appendNumber(b, tagFrom, m.From)
	b = appendNumber(b, tagTerm, m.Term)
	b = appendNumber(b, tagLogTerm, m.LogTerm)
	b = appendNumber(b, tagIndex, m.Index)
	for _, e := range m.Entries {
		b = append(appendEntryHead(b, e), e.Data...)
	}
	b = appendNumber(b, tagCommit, m.Commit)
	if m.Reject != nil {
		b = append(b, tagReject, byte(protowire.EncodeBool(*m.Reject)))
	}
	b = appendNumber(b, tagRejectHint, m.RejectHint)
	if m.Context != nil {
		b = protowire.AppendBytes(append(b, tagContext), m.Context)
	}
	return b, nil
}

// appendEntryHead appends the protobuf encoding of e, as an element of a message's Entries, to b. It stops before the
// bytes of e.Data, which the caller must add next.
func appendEntryHead(b []byte, e *pb.Entry) []byte {
	b = binary.AppendUvarint(append(b, tagEntries), uint64(entrySize(e)))
	b = appendNumber(b, tagEntryType, e.Type)
	b = appendNumber(b, tagEntryTerm, e.Term)
	b = appendNumber(b, tagEntryIndex, e.Index)
	if e.Data != nil {
		b = binary.AppendUvarint(append(b, tagEntryData), uint64(len(e.Data)))
	}
	return b
}

func appendNumber[T ~int32 | uint64](b []byte, tag byte, v *T) []byte {
	if v == nil {
		return b
	}
	return binary.AppendUvarint(append(b, tag), uint64(*v))
}

// Decode returns the Raft message that b encodes. The message shares no memory with b.
func Decode(b []byte) (*pb.Message, error) {
	if m := decodeCommon(b); m != nil {
		return m, nil
	}
	m := &pb.Message{}
	if err := proto.Unmarshal(b, m); err != nil {
		return nil, fmt.Errorf("decode %d bytes: %w", len(b), err)
	}
	return m, nil
}

// decodeCommon decodes the Raft message in b without the protobuf library. It returns nil if b is malformed, or has a
// field that only the library decodes.
func decodeCommon(b []byte) *pb.Message {
	// The fields of pb.Message are pointers. This struct holds the message and their values in one allocation.
	d := &struct {
		pb.Message
		to, from, term, logTerm, index, commit, rejectHint uint64
		kind                                               pb.MessageType
		reject                                             bool
	}{}

	for len(b) > 0 {
		tag, v, data, rest := nextField(b)
		switch b = rest; tag {
		case tagType:
			d.kind, d.Type = pb.MessageType(v), &d.kind
		case tagTo:
			d.to, d.To = v, &d.to
		case tagFrom:
			d.from, d.From = v, &d.from
		case tagTerm:
			d.term, d.Term = v, &d.term
		case tagLogTerm:
			d.logTerm, d.LogTerm = v, &d.logTerm
		case tagIndex:
			d.index, d.Index = v, &d.index
		case tagCommit:
			d.commit, d.Commit = v, &d.commit
		case tagReject:
			d.reject, d.Reject = v != 0, &d.reject
		case tagRejectHint:
			d.rejectHint, d.RejectHint = v, &d.rejectHint
		case tagContext:
			d.Context = append([]byte{}, data...)
		case tagEntries:
			e := decodeEntry(data)
			if e == nil {
				return nil
			}
			d.Entries = append(d.Entries, e)
		default:
			return nil
		}
	}
	return &d.Message
}

// decodeEntry decodes the log entry in b. It returns nil if b is malformed or has an unknown field. The entry shares
// no memory with b or with the enclosing message, because the log keeps the entry for longer.
func decodeEntry(b []byte) *pb.Entry {
	// The fields of pb.Entry are pointers. This struct holds the entry and their values in one allocation.
	d := &struct {
		pb.Entry
		term, index uint64
		kind        pb.EntryType
	}{}
	for len(b) > 0 {
		tag, v, data, rest := nextField(b)
		switch b = rest; tag {
		case tagEntryType:
			d.kind, d.Type = pb.EntryType(v), &d.kind
		case tagEntryTerm:
			d.term, d.Term = v, &d.term
		case tagEntryIndex:
			d.index, d.Index = v, &d.index
		case tagEntryData:
			d.Data = append([]byte{}, data...)
		default:
			return nil
		}
	}
	return &d.Entry
}

// nextField parses the first protobuf field of b, which must not be empty. It returns the field's tag, its value
// (number for a varint, data for a byte string), and the remaining input. The tag is 0 if the field is malformed. The
// other results are valid only if tag is one of the tag constants of this file.
func nextField(b []byte) (tag byte, number uint64, data, rest []byte) {
	number, n := binary.Uvarint(b[1:])
	if n <= 0 {
		return 0, 0, nil, nil
	}
	if tag, rest = b[0], b[1+n:]; tag&7 != bytesType {
		return tag, number, nil, rest
	}
	if number > uint64(len(rest)) {
		return 0, 0, nil, nil
	}
	return tag, 0, rest[:number], rest[number:]
}
