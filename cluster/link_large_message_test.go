package cluster

import (
	"math/rand/v2"
	"testing"

	"google.golang.org/protobuf/proto"

	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/laurocaetano/foxtail/cluster/internal/raftwire"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// A Raft message that is sent in pieces must decode to the original message, whatever the sizes of its entries.
func TestFragmentedMessagesRoundTrip(t *testing.T) {
	for seed := range tier.Sample[uint64](8, 30) {
		r := rand.New(rand.NewPCG(seed, 3))
		m := &pb.Message{
			Type: pb.MsgApp.Enum(), From: new(uint64(1)), To: new(uint64(2)), Term: new(uint64(7)),
			LogTerm: new(uint64(6)), Index: new(uint64(41)), Commit: new(uint64(40)),
		}
		for i := range 1 + r.IntN(5) {
			size := []int{0, 1, 100, 40 << 10, 300 << 10, 1 << 20}[r.IntN(6)]
			e := &pb.Entry{Term: new(uint64(7)), Index: new(uint64(42 + i)), Type: pb.EntryNormal.Enum()}
			if size > 0 {
				e.Data = make([]byte, size)
				for i := range e.Data {
					e.Data[i] = byte(r.Uint32())
				}
			}
			m.Entries = append(m.Entries, e)
		}
		want := proto.Clone(m)
		spans, err := raftwire.Spans(5, m)
		if err != nil {
			t.Fatal(err)
		}
		if !proto.Equal(m, want) {
			t.Fatalf("seed %d: the message was changed", seed)
		}
		big := newBigMessage(fRaft, spans...)
		size := big.unsentBytes
		sent := 0
		var got []byte
		for last := false; !last; last = big.unsentBytes == 0 {
			f, lent := big.appendPiece(nil)
			f = append(f, lent...)
			sent += len(f) - frameHeaderSize - pieceHeaderSize
			ft, payload, n, err := splitFrame(f, frameBytesMax)
			if err != nil || n != len(f) || ft != fPiece || payload[0] != byte(fRaft) {
				t.Fatalf("seed %d: frame %d of %d bytes, %v", seed, ft, n, err)
			}
			got = append(got, payload[pieceHeaderSize:]...)
		}
		if sent != size {
			t.Fatalf("seed %d: %d bytes sent, %d announced", seed, sent, size)
		}
		back := &pb.Message{}
		if err := proto.Unmarshal(got[4:], back); err != nil || got[0] != 5 || !proto.Equal(back, want) {
			t.Fatalf("seed %d: %v: another message came out", seed, err)
		}
	}
}
