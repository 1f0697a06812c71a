package metadata

import (
	"bytes"
	"slices"
	"strconv"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/nodestatus"
)

// A new node stays a learner if its vote would make the number of voters even. When an operator promotes another
// learner, the waiting node must become a voter too, so that the number is odd again.
func TestPromotionLetsWaitingNodesVote(t *testing.T) {
	m := New(1, new(uint64))
	do := func(op Op) {
		t.Helper()
		if _, err := m.apply(op); err != nil {
			t.Fatalf("%s: %v", op.Kind, err)
		}
	}
	admit := func(id string, port int) {
		do(Op{Kind: "admit", NodeID: id, Addr: nodestatus.Addr{Host: "h", Port: 1, BusPort: port}})
	}
	do(Op{Kind: "init", ClusterID: "c", MaxVoters: 5, Groups: 1, NodeID: "1",
		Addr: nodestatus.Addr{Host: "h", Port: 1, BusPort: 1}})
	for i, id := range []string{"2", "3", "4", "5"} {
		admit(id, i+2)
	}
	do(Op{Kind: "voter", NodeID: "5", NonVoter: true})
	do(Op{Kind: "remove", NodeID: "2"})
	admit("6", 7)
	if got, want := m.WantedVoters(1), []uint64{1, 3, 4}; !slices.Equal(got, want) {
		t.Fatalf("before: voters %v, want %v", got, want)
	}
	do(Op{Kind: "voter", NodeID: "5"})
	if got, want := m.WantedVoters(1), []uint64{1, 3, 4, 5, 6}; !slices.Equal(got, want) {
		t.Errorf("after the promotion: voters %v, want %v", got, want)
	}
}

// When a voter is replaced, a node in a zone without a voter is preferred, and then a node on a machine without a
// voter.
func TestVotersAreSpreadAcrossZonesAndMachines(t *testing.T) {
	m := New(ZoneLevel, new(uint64))
	do := func(op Op) {
		t.Helper()
		if _, err := m.apply(op); err != nil {
			t.Fatal(err)
		}
	}
	do(Op{Kind: "init", ClusterID: "c", MaxVoters: 3, Groups: 1, NodeID: "1",
		Addr: nodestatus.Addr{Host: "h1", BusPort: 1}, Level: ZoneLevel})
	m.Level = ZoneLevel
	do(Op{Kind: "addr", NodeID: "1", Addr: nodestatus.Addr{Host: "h1", BusPort: 1}, Level: ZoneLevel, Zone: "a"})
	for i, at := range []struct{ host, zone string }{{"h2", "a"}, {"h3", "b"}, {"h3", "b"}, {"h4", "b"}, {"h5", "c"}} {
		do(Op{Kind: "admit", NodeID: strconv.Itoa(i + 2),
			Addr: nodestatus.Addr{Host: at.host, BusPort: i + 2}, Level: ZoneLevel, Zone: at.zone})
	}
	if got := m.WantedVoters(1); !slices.Equal(got, []uint64{1, 2, 3}) { // Existing voters keep their votes.
		t.Fatalf("nodes %d vote", got)
	}
	do(Op{Kind: "remove", NodeID: "2"})
	if got := m.WantedVoters(1); !slices.Equal(got, []uint64{1, 3, 6}) {
		t.Errorf("after node 2, in the zone of node 1, nodes %d vote", got)
	}
	do(Op{Kind: "remove", NodeID: "6"})
	if got := m.WantedVoters(1); !slices.Equal(got, []uint64{1, 3, 5}) {
		t.Errorf("no other zone is left: nodes %d vote, want one of another machine", got)
	}
}

func FuzzMeta(f *testing.F) {
	f.Add(EncodeOp(Op{Kind: "init", NodeID: "a", Groups: 3, MaxVoters: 5}), []byte{1, '{', '}'})
	f.Add(EncodeOp(Op{Kind: "admit", NodeID: "b"}), []byte{1})
	f.Fuzz(func(t *testing.T, op, snap []byte) {
		m := New(1, new(uint64))
		_, _ = m.ApplyEntry(EncodeOp(Op{Kind: "init", NodeID: "a", Groups: 1, MaxVoters: 3}), 0)
		for range 2 {
			_, _ = m.ApplyEntry(op, 0)
		}
		if commit, err := m.Restore(bytes.NewReader(snap)); err == nil {
			commit()
			_, _ = m.ApplyEntry(op, 0)
		}
	})
}
