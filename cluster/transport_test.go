package cluster

import (
	"testing"
	"time"

	pb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

// A new leader probes for the end of a follower's log, and repeats the probe at each reply to a heartbeat. When many
// replies arrive at once after a stall, the leader must not queue the same entries for each of them.
func TestRepeatedAppendProbesAreNotQueuedOnALink(t *testing.T) {
	c := newTestCluster(t, 63, 3, nil)
	l := c.leader()
	f, next := c.node(1+l.i%3), c.node(1+(l.i+1)%3)
	c.net.partition(f.addr.Bus(), next.addr.Bus())
	l.n.Transfer(1, next.n.NodeID, func(error) {})
	c.until("the other leads", 5*time.Second, func() bool { return c.leader() == next })
	g := next.n.groups.all[1]
	link := next.n.peers.byNumber[f.n.Number].link
	if !g.isProbing(f.n.Number) {
		t.Fatal("a new leader knows already where a silent follower is")
	}
	guess := func() int {
		before := link.unsentBytes
		index := g.commit
		next.n.outbox.sendRaft(g, &pb.Message{
			Type: pb.MsgApp.Enum(), From: &next.n.Number, To: &f.n.Number, Term: &g.term, Index: &index, LogTerm: &g.term, Commit: &index,
			Entries: []*pb.Entry{{Data: make([]byte, 100<<10)}},
		})
		return link.unsentBytes - before
	}
	if sent := guess(); sent < 100<<10 {
		t.Fatalf("the first guess queued %d bytes", sent)
	}
	if sent := guess(); sent != 0 {
		t.Errorf("the second guess queued %d bytes behind the first", sent)
	}
}

// When many replies to heartbeats arrive at once, Raft sends the same entries for each reply. The link must queue those
// entries only once.
func TestQueuedAppendsAreDeduplicated(t *testing.T) {
	c := newTestCluster(t, 47, 3, nil)
	l := c.leader()
	g := l.n.groups.all[1]
	to := uint64(l.i%3 + 1)
	link := l.n.peers.byNumber[to].link
	link.awaitsWritable = true
	app := func(index uint64) *pb.Message {
		term := g.term
		return &pb.Message{
			Type: pb.MsgApp.Enum(), To: &to, From: &l.n.Number, Term: &term, LogTerm: &term, Index: &index,
			Entries: []*pb.Entry{{Term: &term, Index: &[]uint64{index + 1}[0], Data: make([]byte, 100<<10)}},
		}
	}
	at := g.commit
	l.n.outbox.sendRaft(g, app(at))
	once := link.unsentBytes
	for range 10 {
		l.n.outbox.sendRaft(g, app(at))
	}
	if link.unsentBytes != once || once < 100<<10 {
		t.Errorf("%d bytes wait after one append, %d after eleven", once, link.unsentBytes)
	}
	l.n.outbox.sendRaft(g, app(at+1))
	if link.unsentBytes < 2*once {
		t.Errorf("%d bytes wait: the next entry was left out", link.unsentBytes)
	}
}

// A node that was down replays outdated member addresses from its log, although the members have dialled it from their
// new addresses. The node must still connect to the new addresses.
func TestStaleAddressesInLogDoNotIsolateReturningNode(t *testing.T) {
	c := newTestCluster(t, 7, 3, nil)
	n := c.node(1).n
	for i := range n.meta.Nodes {
		n.meta.Nodes[i].Addr.Host = "gone"
	}
	n.peers.update()
	for _, p := range n.peers.byNumber {
		if p.isUp() || p.addr.Host != "gone" {
			t.Fatalf("node %d: %+v", p.number, p)
		}
	}
	c.until("links to where the members are", 5*time.Second,
		func() bool { return n.peers.byNumber[2].isUp() && n.peers.byNumber[3].isUp() })
}

// After an election, a follower may still get a ReadIndex request that was meant for the leader. That request must not
// make the follower close its link to the leader.
func TestReadRequestAtFormerLeaderKeepsLinkOpen(t *testing.T) {
	c := newTestCluster(t, 8, 3, nil)
	leader := c.leader()
	var others []*testNode
	for _, d := range c.nodes {
		if d != leader {
			others = append(others, d)
		}
	}
	from, to := others[0].n, others[1].n
	link := to.peers.byNumber[leader.n.Number].link
	m := &pb.Message{Type: pb.MsgReadIndex.Enum(), From: &from.Number, To: &to.Number, Entries: []*pb.Entry{{Data: make([]byte, 16)}}}
	b, err := proto.Marshal(m)
	if err != nil {
		t.Fatal(err)
	}
	if err := to.onMessage(to.peers.byNumber[from.Number], fRaft, append([]byte{1, 0, 0, 0}, b...)); err != nil {
		t.Fatal(err)
	}
	c.run(time.Second)
	if to.peers.byNumber[leader.n.Number].link != link {
		t.Error("the link to the leader was closed")
	}
}

// A node may dial again before its peer notices that the old link is closed. The peer must drop the old link at once,
// so that closing it later cannot interrupt the data on the new link.
func TestNewLinkEndsTheOldOne(t *testing.T) {
	c := newTestCluster(t, 1, 3, nil)
	c.until("the cluster settles", 10*time.Second, c.settled)
	from, to := c.node(1), c.node(2)
	links := func() (of []*Link) {
		for _, l := range linksInAcceptOrder(to.n.peers.inbound) {
			if l.peer.number == from.n.Number {
				of = append(of, l)
			}
		}
		return of
	}
	old := links()[0]
	for _, s := range c.net.socks {
		if s.host == from.addr.Bus() && s.peer == to.addr.Bus() && s.link != nil && s.link.isDialled && !s.closed {
			s.link.Closed()
			s.other.eof = false // The peer never learns that the old connection was closed.
		}
	}
	c.until("there is a new link", 10*time.Second, func() bool { l := links(); return len(l) > 0 && l[len(l)-1] != old })
	if l := links(); len(l) != 1 {
		t.Errorf("%d links from one node", len(l))
	}
}

// Idle unauthenticated connections that exhaust their limit must not keep a member from connecting.
func TestUnauthenticatedLinksLeaveRoomForMembers(t *testing.T) {
	c := newTestCluster(t, 13, 3, nil)
	l := c.leader()
	victim := c.node(1 + l.i%3)
	idle := func(k int) (links []*Link) {
		for range k {
			s := &testSocket{net: c.net}
			s.other = &testSocket{net: c.net, other: s}
			links = append(links, l.n.Accept(s))
		}
		return links
	}
	first := idle(unauthenticatedMax)
	c.kill(victim.i)
	c.restart(victim.i)
	c.until("the member is back", 3*time.Second, func() bool {
		idle(20)
		return c.settled()
	})
	if first[0].state != linkClosed || len(l.n.transport.unauthenticated) > unauthenticatedMax {
		t.Fatalf("%d connections of strangers are held", len(l.n.transport.unauthenticated))
	}
	c.run(2 * handshakeTicks * 50 * time.Millisecond)
	if n := len(l.n.transport.unauthenticated); n != 0 {
		t.Fatalf("%d strangers are still there", n)
	}
}

// Two voters restart at new addresses while the third is down. The metadata cannot record the new addresses without a
// quorum, so the two voters must learn them through the learner.
func TestMovedVotersFindEachOtherThroughALearner(t *testing.T) {
	c := newTestCluster(t, 8, 4, nil)
	for i := 1; i <= 3; i++ {
		c.kill(i)
	}

	for _, i := range []int{2, 3} {
		c.node(i).addr.Host += "-moved"
		c.restart(i)
	}

	c.until("the moved voters elect a leader", 10*time.Second, func() bool { return c.leader() != nil })
}
