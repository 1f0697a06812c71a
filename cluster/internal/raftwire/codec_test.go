package raftwire

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	pb "go.etcd.io/raft/v3/raftpb"
)

// fillRandomly sets about half of the fields of m. It finds the fields by reflection, so the tests fail if a new
// version of raft adds a field that Append would drop.
func fillRandomly(r *rand.Rand, m protoreflect.Message, depth int) {
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		switch f := fields.Get(i); {
		case r.IntN(2) == 0, f.Message() != nil && depth == 0:
		case f.IsList():
			for range r.IntN(3) {
				fillRandomly(r, m.Mutable(f).List().AppendMutable().Message(), depth-1)
			}
		case f.Message() != nil:
			fillRandomly(r, m.Mutable(f).Message(), depth-1)
		case f.Kind() == protoreflect.BytesKind:
			m.Set(f, protoreflect.ValueOfBytes(bytes.Repeat([]byte{byte(r.Int())}, r.IntN(3)*r.IntN(100))))
		case f.Kind() == protoreflect.BoolKind:
			m.Set(f, protoreflect.ValueOfBool(r.IntN(2) == 0))
		case f.Kind() == protoreflect.EnumKind:
			m.Set(f, protoreflect.ValueOfEnum(protoreflect.EnumNumber(r.IntN(30)-1)))
		default:
			m.Set(f, protoreflect.ValueOfUint64(r.Uint64()>>r.IntN(65)))
		}
	}
}

func checkDecode(t *testing.T, b []byte) {
	want, input := &pb.Message{}, bytes.Clone(b)
	wantErr := proto.Unmarshal(b, want)
	got, err := Decode(input)
	clear(input) // The result must not alias the input, because a link reuses its buffer.
	if (err == nil) != (wantErr == nil) || err == nil && !proto.Equal(got, want) {
		t.Fatalf("Decode(%x) = %v, %v; want %v, %v", b, got, err, want, wantErr)
	}
}

// Released versions encode and decode Raft messages with the protobuf library, so this codec must give the same
// results, also for truncated and corrupted input.
func TestCodecAgreesWithProtobuf(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	for range 10_000 {
		m := &pb.Message{}
		fillRandomly(r, m.ProtoReflect(), 1)
		want, err := proto.Marshal(m)
		if err != nil {
			t.Fatal(err)
		}
		got, err := Append(nil, m)
		if err != nil || !bytes.Equal(got, want) || Size(m) != len(want) {
			t.Fatalf("%v has the size %d and the encoding %x, %v; want %x", m, Size(m), got, err, want)
		}
		checkDecode(t, got)
		if len(got) > 0 {
			checkDecode(t, got[:r.IntN(len(got))])
			got[r.IntN(len(got))] = byte(r.Int())
			checkDecode(t, got)
		}
	}
}

func TestAcknowledgementIsDecodedWithOneAllocation(t *testing.T) {
	b := []byte{tagType, byte(pb.MsgAppResp), tagTo, 1, tagFrom, 2, tagTerm, 3, tagIndex, 4}
	allocations := testing.AllocsPerRun(100, func() {
		if m, err := Decode(b); err != nil || m.GetIndex() != 4 {
			t.Fatal(m, err)
		}
	})
	if allocations != 1 {
		t.Errorf("%v allocations, want 1", allocations)
	}
}

func FuzzDecode(f *testing.F) {
	f.Add([]byte{tagType, byte(pb.MsgApp), tagEntries, 5, tagEntryTerm, 1, tagEntryData, 1, 'x', tagCommit, 1})
	f.Fuzz(checkDecode)
}
