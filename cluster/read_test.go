package cluster

import (
	"testing"
	"time"

	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/laurocaetano/foxtail/cluster/wal"
)

// A leadership transfer must delay reads only briefly. A new leader that cannot confirm reads yet must queue the
// followers' ReadIndex requests instead of dropping them.
func TestReadsContinueDuringLeadershipTransfer(t *testing.T) {
	c := newTestCluster(t, 143, 3, nil)
	moved := 0
	for i := range 60 {
		old := c.leader()
		next := c.node(i%3 + 1)
		if next == old {
			continue
		}
		old.n.Transfer(1, next.n.NodeID, func(error) {})
		for range 20 {
			for _, d := range c.nodes {
				began := c.net.now
				r := d.read()
				c.until("a read", time.Second, func() bool { return r.done })
				if took := c.net.now - began; took > 50*time.Millisecond {
					t.Fatalf("transfer %d: a read takes %v", i, took)
				}
			}
		}
		if c.leader() != old {
			moved++
		}
	}
	if moved < 30 {
		t.Errorf("leadership moved %d times", moved)
	}
}

// With three voters, a read takes one round trip at any node, and at most half a round trip more if other reads run
// concurrently.
func TestReadTakesOneRoundTrip(t *testing.T) {
	const roundTrip = 40 * time.Millisecond
	c := newTestCluster(t, 144, 3, nil)
	c.net.delay = roundTrip / 2
	for _, d := range c.nodes {
		for _, others := range []bool{false, true} {
			var total time.Duration
			const reads = 20
			for i := range reads {
				for range i % 7 {
					c.step()
				}
				began := c.net.now
				r := d.read()
				c.until("a read", time.Second, func() bool {
					if others {
						d.read()
					}
					return r.done
				})
				total += c.net.now - began
			}
			limit := map[bool]float64{false: 1.1, true: 1.5}[others]
			if trips := float64(total) / reads / float64(roundTrip); trips > limit {
				t.Errorf("leader: %v, other readers: %v: %.2f round trips", d == c.leader(), others, trips)
			}
		}
	}
}

func TestLeaderAndFollowerAreAQuorum(t *testing.T) {
	type ids = []uint64
	for name, c := range map[string]struct {
		conf     *pb.ConfState
		lostTerm uint64
		want     bool
	}{
		"three voters":            {&pb.ConfState{Voters: ids{1, 2, 3}}, 0, true},
		"five voters":             {&pb.ConfState{Voters: ids{1, 2, 3, 4, 5}}, 0, false},
		"a learner":               {&pb.ConfState{Voters: ids{1, 3, 4}, Learners: ids{2}}, 0, false},
		"learner of a sole voter": {&pb.ConfState{Voters: ids{1}, Learners: ids{2}}, 0, true},
		"a voter is replaced":     {&pb.ConfState{Voters: ids{1, 2, 4}, VotersOutgoing: ids{1, 2, 3}}, 0, true},
		"the follower is new":     {&pb.ConfState{Voters: ids{1, 2, 3}, VotersOutgoing: ids{1, 3, 4}}, 0, false},
		"the leader leaves":       {&pb.ConfState{Voters: ids{2, 3, 4}, VotersOutgoing: ids{1, 2, 3}}, 0, false},
		"four become three":       {&pb.ConfState{Voters: ids{1, 2, 3}, VotersOutgoing: ids{1, 2, 3, 4}}, 0, false},
		"present entries lost":    {&pb.ConfState{Voters: ids{1, 2, 3}}, 7, false},
		"older entries lost":      {&pb.ConfState{Voters: ids{1, 2, 3}}, 6, true},
	} {
		n := &Node{}
		n.Number = 1
		n.peers.byNumber = map[uint64]*peer{2: {log: peerLog{lost: map[uint32]wal.End{1: {Term: c.lostTerm}}}}}
		if got := (&group{n: n, id: 1, term: 7, conf: c.conf}).isQuorumWith(2); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

// A follower that may have lost its stored term does not count toward the quorum for a read. Its reply to a heartbeat
// must not confirm the read either.
func TestHeartbeatOfNodeThatLostItsTermConfirmsNoRead(t *testing.T) {
	for _, hasLost := range []bool{false, true} {
		c := newTestCluster(t, 148, 3, nil)
		lead := c.leader()
		g := lead.n.groups.byID(1)
		follower := c.node(lead.i%3 + 1).n.Number
		if hasLost {
			lead.n.peers.byNumber[follower].log.lost = map[uint32]wal.End{1: {Term: g.term}}
		}
		sent := func(kind pb.MessageType) *pb.Message {
			g.collectReady()
			for _, m := range g.outgoing {
				if m.GetType() == kind && m.GetTo() == follower {
					return m
				}
			}
			return nil
		}
		g.step(&pb.Message{Type: pb.MsgReadIndex.Enum(), From: &follower, To: &lead.n.Number, Entries: []*pb.Entry{{}}})
		g.step(&pb.Message{Type: pb.MsgHeartbeatResp.Enum(), From: &follower, To: &lead.n.Number, Term: new(g.term),
			Context: sent(pb.MsgHeartbeat).GetContext()})
		if isConfirmed := sent(pb.MsgReadIndexResp) != nil; isConfirmed == hasLost {
			t.Errorf("may have lost its term: %v, confirmed: %v", hasLost, isConfirmed)
		}
	}
}

// The leader and one follower are partitioned from the other three voters, which may have elected a new leader and
// acknowledged writes. The read must therefore fail (invariant I7 in doc.go).
func TestLeaderAndFollowerOfFiveConfirmNoRead(t *testing.T) {
	c := newTestCluster(t, 149, 5, nil)
	leader := c.leader()
	follower := c.node(leader.i%5 + 1)

	c.isolate(c.net.partition, leader.i, follower.i)
	read := follower.read()
	c.until("the read ends", 10*time.Second, func() bool { return read.done })

	if read.err == nil {
		t.Error("two of five voters have confirmed a read")
	}
}

// A read must not use a ReadIndex request that was sent before the read arrived, because the returned index may lack a
// write that precedes the read (invariant I7 in doc.go).
func TestReadIsNotConfirmedByAnEarlierRound(t *testing.T) {
	const roundTrip = 40 * time.Millisecond
	c := newTestCluster(t, 150, 3, nil)
	c.net.delay = roundTrip / 2
	follower := c.node(c.leader().i%3 + 1)

	arrivals := map[*testRead]time.Duration{}
	answered := 0
	c.until("20 rounds", 5*time.Second, func() bool {
		for read, arrival := range arrivals {
			if !read.done {
				continue
			}
			if took := c.net.now - arrival; took < roundTrip {
				t.Fatalf("a read is confirmed after %v, which is less than a round trip", took)
			}
			delete(arrivals, read)
			answered++
		}

		arrivals[follower.read()] = c.net.now
		return answered >= 20
	})
}
