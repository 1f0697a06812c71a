package cluster

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/laurocaetano/foxtail/cluster/wal"
)

// A leader with peers logs a proposal's buffer itself. Beyond ticketShare it copies, until followers have caught up.
func TestLeaderLogsTheBufferOfAProposal(t *testing.T) {
	c := newTestCluster(t, 43, 3, func(cfg *Config) { cfg.InMemory = true })
	c.until("settled", 5*time.Second, c.settled)
	l := c.leader()
	g := l.n.groups.all[1]
	var want []string
	for _, test := range []struct{ proposals, shared int }{{18, 16}, {1, 1}} {
		var last *call
		buffers := map[*byte]bool{}
		for range test.proposals {
			want = append(want, fmt.Sprint(len(want), strings.Repeat("v", 1_000_000)))
			o, p := l.proposeInBuffer(want[len(want)-1])
			last = o
			buffers[&p.Data[0]] = true
		}
		g.proposals.pump()
		g.collect()
		shared := 0
		for _, m := range g.appends {
			for _, e := range m.GetEntries() {
				if len(e.Data) > entryHeaderMin && buffers[&e.Data[entryHeaderMin]] {
					shared++
				}
			}
		}
		if shared != test.shared {
			t.Errorf("%d of %d entries lie in their buffers, want %d", shared, test.proposals, test.shared)
		}
		c.until("the writes are applied", 5*time.Second, func() bool { return last.applied == 1 && c.settled() })
	}
	for _, d := range c.nodes {
		if !slices.Equal(d.sm.entries, want) {
			t.Errorf("node %d has %d entries, or other ones", d.i, len(d.sm.entries))
		}
	}
}

// A new leader may truncate tickets before the next Ready. Those in queued messages are replaced all the same.
func TestTruncatedPlaceholdersAreReplacedInMessages(t *testing.T) {
	all := placeholders{open: [][]byte{[]byte("truncated"), []byte("still in a message")}, bytes: 27}
	sent, other := wal.NewEntry(1, 8, pb.EntryNormal, []byte{1, 0, 0, 0}), wal.NewEntry(2, 7, pb.EntryNormal, nil)
	all.redeem([]*pb.Message{{Entries: []*pb.Entry{sent}}, {Entries: []*pb.Entry{sent}}, {Entries: []*pb.Entry{other}}})
	if string(sent.Data) != "still in a message" || other.Data != nil || len(all.open) > 0 || all.bytes != 18 {
		t.Errorf("the entries have %q and %q, and %+v remains", sent.Data, other.Data, all)
	}
}

// A follower that replies after the Ready gets the entry from raft's own log, while the entry is not on disk yet. If
// raft had handed out a copy of the entry, that follower would get the ticket.
func TestRaftSharesEntriesWithItsReady(t *testing.T) {
	c := newTestCluster(t, 43, 3, nil)
	c.until("settled", 5*time.Second, c.settled)
	l := c.leader()
	g := l.n.groups.all[1]
	follower := c.node(1 + l.i%3).n.Number
	const data = "the data of a large entry"
	proposal := &pb.Message{Type: pb.MsgProp.Enum(), From: &l.n.Number, Entries: []*pb.Entry{{}}}
	if !g.placeholders.propose(g.rn, proposal, []byte(data)) {
		t.Fatal("raft refuses the proposal")
	}
	g.collect()
	g.rn.ReportUnreachable(follower)
	g.step(&pb.Message{Type: pb.MsgHeartbeatResp.Enum(), From: &follower, To: &l.n.Number, Term: new(g.term)})
	var resent []string
	for _, m := range g.rn.Ready().Messages {
		if !raft.IsLocalMsgTarget(m.GetTo()) && len(m.GetEntries()) > 0 {
			resent = append(resent, string(m.Entries[len(m.Entries)-1].GetData()))
		}
	}
	if !slices.Equal(resent, []string{data}) {
		t.Errorf("raft sends %q again", resent)
	}
}
