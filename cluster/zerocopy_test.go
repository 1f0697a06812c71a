package cluster

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/laurocaetano/foxtail/cluster/internal/raftwire"
	"github.com/laurocaetano/foxtail/cluster/wal"
)

// proposeInBuffer is like propose, but sets Proposal.Buffer with room for the entry's header in front of the data.
func (d *testNode) proposeInBuffer(data string) (*proposalOutcome, *Proposal) {
	o := &proposalOutcome{}
	buffer := []byte(strings.Repeat("?", 64) + data)
	p := &Proposal{Data: buffer[64:], Buffer: buffer, Large: len(data) > 1<<20, Proposer: o}
	d.n.Propose(1, p)
	d.needsTurn = true
	return o, p
}

// Proposals that share their memory with the log (Proposal.Buffer) must reach all nodes intact, from the leader and
// from followers, whole and in fragments.
func TestZeroCopyProposalsReplicateIntact(t *testing.T) {
	c := newTestCluster(t, 41, 3, func(cfg *Config) { cfg.InMemory = true })
	var want []string
	for _, d := range c.nodes {
		for _, size := range []int{pieceBytes - 20, 1<<20 + 5, sharedBytesMin + 1} {
			want = append(want, strings.Repeat(d.addr.Host, size)[:size])
			o, _ := d.proposeInBuffer(want[len(want)-1])
			c.until("the write is applied", 5*time.Second, func() bool { return o.appliedCount == 1 })
		}
	}
	c.until("settled", 5*time.Second, c.settled)
	for _, d := range c.nodes {
		if !slices.Equal(d.sm.entries, want) {
			t.Errorf("node %d has %d entries, or other ones", d.i, len(d.sm.entries))
		}
	}
}

// On a single node, the log entry uses the proposal's buffer without a copy. The buffer must not be available again,
// because a retry would overwrite the entry's header.
func TestEntryIsBuiltInItsBuffer(t *testing.T) {
	c := newTestCluster(t, 42, 1, func(*Config) {})
	d := c.node(1)
	c.run(time.Second)
	o, p := d.proposeInBuffer(strings.Repeat("v", sharedBytesMin))
	c.until("the write is applied", time.Second, func() bool { return o.appliedCount == 1 })
	g := d.n.groups.all[1]
	entries, err := g.storage.Entries(g.applied, g.applied+1, 1<<30)
	if err != nil || &entries[0].Data[entryHeaderMin] != &p.Data[0] || p.takeBuffer() != nil {
		t.Errorf("the entry is a copy, or its buffer can be used again: %v", err)
	}
}

// A piece of a large message is read directly into the reassembly buffer, and its checksum must still be verified.
func TestZeroCopyReadsVerifyChecksums(t *testing.T) {
	message := bytes.Repeat([]byte("piece"), 20_000)
	head, lent := newBigMessage(fForward, message).appendPiece(nil)
	for _, flip := range []byte{0, 1} {
		var p reassembly
		if err := p.beginFrame(head); err != nil || !beginsPiece(head) {
			t.Fatal(err)
		}
		n := copy(p.readBuffer(), lent)
		p.readBuffer()[n/2] ^= flip
		if err := p.onBytesRead(n); (err == nil) != (flip == 0) ||
			bytes.Equal(p.buf[reassemblyPrefixBytes:], message) != (flip == 0) {
			t.Errorf("with %d flipped bits: %v", flip, err)
		}
	}
}

// A follower keeps the buffer of a message only for an entry that fills it, so that no entry pins much other memory.
func TestMessageBufferIsRetainedOnlyForEntryThatFillsIt(t *testing.T) {
	for _, test := range []struct {
		sizes  []int
		spare  int
		isKept bool
	}{
		{[]int{sharedBytesMin}, 0, true}, {[]int{sharedBytesMin}, sharedBytesMin, false},
		{[]int{10, sharedBytesMin}, 0, false},
		{[]int{sharedBytesMin, sharedBytesMin}, 0, false}, {[]int{100}, 0, false},
	} {
		sent := &pb.Message{Type: pb.MsgApp.Enum(), Term: new(uint64(3)), Commit: new(uint64(7))}
		for i, size := range test.sizes {
			data := bytes.Repeat([]byte{'v'}, size)
			sent.Entries = append(sent.Entries, wal.NewEntry(3, uint64(8+i), pb.EntryNormal, data))
		}
		spans, err := raftwire.Spans(1, sent)
		if err != nil {
			t.Fatal(err)
		}
		message := bytes.Join(spans, nil)
		buf := append(make([]byte, 0, len(message)+test.spare), message...)
		o := offeredBuffer(buf)
		got, err := unmarshalRaft(buf[4:], &o)
		if err != nil || !proto.Equal(got, sent) {
			t.Fatalf("%+v: another message was decoded: %v", test, err)
		}
		clear(buf)
		if isShared := !proto.Equal(got, sent); isShared != test.isKept || (o == nil) != test.isKept {
			t.Errorf("%+v: the entry shares the buffer: %v; the buffer was taken: %v", test, isShared, o == nil)
		}
	}
}

// A leader with peers logs a proposal's buffer without a copy, for up to 16 MiB of unacknowledged entries
// (placeholderShare). It copies further proposals until the followers have caught up.
func TestLeaderLogsTheBufferOfAProposal(t *testing.T) {
	c := newTestCluster(t, 43, 3, func(cfg *Config) { cfg.InMemory = true })
	c.until("settled", 5*time.Second, c.settled)
	l := c.leader()
	g := l.n.groups.all[1]
	var want []string
	for _, test := range []struct{ proposals, shared int }{{18, 16}, {1, 1}} {
		var last *proposalOutcome
		buffers := map[*byte]bool{}
		for range test.proposals {
			want = append(want, fmt.Sprint(len(want), strings.Repeat("v", 1_000_000)))
			o, p := l.proposeInBuffer(want[len(want)-1])
			last = o
			buffers[&p.Data[0]] = true
		}
		g.proposals.submitWaiting()
		g.collectReady()
		shared := 0
		for _, m := range g.queuedAppends {
			for _, e := range m.GetEntries() {
				if len(e.Data) > entryHeaderMin && buffers[&e.Data[entryHeaderMin]] {
					shared++
				}
			}
		}
		if shared != test.shared {
			t.Errorf("%d of %d entries lie in their buffers, want %d", shared, test.proposals, test.shared)
		}
		c.until("the writes are applied", 5*time.Second, func() bool { return last.appliedCount == 1 && c.settled() })
	}
	for _, d := range c.nodes {
		if !slices.Equal(d.sm.entries, want) {
			t.Errorf("node %d has %d entries, or other ones", d.i, len(d.sm.entries))
		}
	}
}

// Raft gets a short placeholder instead of a large entry. A new leader may truncate such entries from the log before
// the next Ready, but the placeholders in queued messages must still be replaced by their data.
func TestTruncatedPlaceholdersAreReplacedInMessages(t *testing.T) {
	all := placeholders{pendingData: [][]byte{[]byte("truncated"), []byte("still in a message")}, bytes: 27}
	sent, other := wal.NewEntry(1, 8, pb.EntryNormal, []byte{1, 0, 0, 0}), wal.NewEntry(2, 7, pb.EntryNormal, nil)
	all.replaceWithData([]*pb.Message{{Entries: []*pb.Entry{sent}}, {Entries: []*pb.Entry{sent}},
		{Entries: []*pb.Entry{other}}})
	if string(sent.Data) != "still in a message" || other.Data != nil || len(all.pendingData) > 0 || all.bytes != 18 {
		t.Errorf("the entries have %q and %q, and %+v remains", sent.Data, other.Data, all)
	}
}

// Raft gets a short placeholder instead of a large entry, and the data is substituted in the entries of the next Ready.
// That works only if Raft's unstable log shares those entry objects. Otherwise Raft would resend the placeholder to a
// follower.
func TestRaftSharesEntriesWithItsReady(t *testing.T) {
	c := newTestCluster(t, 43, 3, nil)
	c.until("settled", 5*time.Second, c.settled)
	l := c.leader()
	g := l.n.groups.all[1]
	follower := c.node(1 + l.i%3).n.Number
	const data = "the data of a large entry"
	proposal := &pb.Message{Type: pb.MsgProp.Enum(), From: &l.n.Number, Entries: []*pb.Entry{{}}}
	if !g.placeholders.propose(g.rawNode, proposal, []byte(data)) {
		t.Fatal("raft refuses the proposal")
	}
	g.collectReady()
	g.rawNode.ReportUnreachable(follower)
	g.step(&pb.Message{Type: pb.MsgHeartbeatResp.Enum(), From: &follower, To: &l.n.Number, Term: new(g.term)})
	var resent []string
	for _, m := range g.rawNode.Ready().Messages {
		if !raft.IsLocalMsgTarget(m.GetTo()) && len(m.GetEntries()) > 0 {
			resent = append(resent, string(m.Entries[len(m.Entries)-1].GetData()))
		}
	}
	if !slices.Equal(resent, []string{data}) {
		t.Errorf("raft sends %q again", resent)
	}
}
