package cluster

import (
	"testing"
	"time"
)

// delayablePeer returns the leader, the follower whose replies complete the quorum, and the other follower, whose
// messages the leader may delay and batch.
func delayablePeer(t *testing.T, c *testCluster) (lead, quick, delayable *testNode) {
	t.Helper()
	lead = c.leader()
	c.run(200 * time.Millisecond)
	for _, d := range c.nodes {
		switch p := lead.n.peers.byNumber[d.n.Number]; {
		case p == nil:
		case p.delay.delayable:
			delayable = d
		default:
			quick = d
		}
	}
	if quick == nil || delayable == nil {
		t.Fatalf("no follower is delayable, or both are\n%s", c)
	}
	return lead, quick, delayable
}

// The leader batches the entries for a follower that the quorum does not need, so that follower syncs less often. It
// must still have all entries soon after the last write.
func TestDelayableFollowerSyncsSeldom(t *testing.T) {
	c := newTestCluster(t, 141, 3, nil)
	lead, quick, delayable := delayablePeer(t, c)
	q, s := quick.fs.Syncs(), delayable.fs.Syncs()
	for range 1000 {
		lead.propose("x")
		c.run(time.Millisecond)
	}
	q, s = quick.fs.Syncs()-q, delayable.fs.Syncs()-s
	if s*3 > q*2 || s == 0 {
		t.Errorf("the delayable follower synced %d times, the other %d times", s, q)
	}
	c.until("the last write is everywhere", delayMax+10*time.Millisecond, func() bool {
		return lead.n.InFlight(1) == 0 &&
			delayable.n.groups.byID(1).lastWrittenIndex() == lead.n.groups.byID(1).lastWrittenIndex()
	})
}

// When the follower that completes the quorum pauses, the leader must use the follower whose messages it was delaying.
// The first requests take slightly longer, and later requests are as fast as before.
func TestDelayableFollowerReplacesPausedOneInQuorum(t *testing.T) {
	c := newTestCluster(t, 142, 3, nil)
	for _, writes := range []bool{true, false, true, false} {
		lead, quick, _ := delayablePeer(t, c)
		read := func() time.Duration {
			began := c.net.now
			r := lead.read()
			c.until("read", delayMax+10*time.Millisecond, func() bool { return r.done })
			c.run(5 * time.Millisecond)
			return c.net.now - began
		}
		usual := read()
		quick.paused = true
		if writes {
			o := lead.propose("without the quick one")
			c.until("committed", delayMax+10*time.Millisecond, func() bool { return o.appliedCount == 1 })
		}
		for range 40 {
			read()
		}
		if took := read(); took > usual {
			t.Errorf("a read takes %v while a follower is paused, and %v before", took, usual)
		}
		o := lead.propose("with another quick one")
		c.until("committed", 5*time.Millisecond, func() bool { return o.appliedCount == 1 })
		quick.paused = false
		c.until("caught up", 5*time.Second, c.settled)
	}
}

// A follower whose clients have been idle must get the commit index promptly when a client reads. With two nodes, the
// leader is the only voter, so a read causes no round of heartbeats that would carry the index.
func TestIdleFollowerKnowsCommitIndexForNextRead(t *testing.T) {
	for size := 2; size <= 3; size++ {
		c := newTestCluster(t, 144, size, nil)
		lead := c.leader()
		other := c.node(lead.i%size + 1)
		for pause := range 10 {
			c.run(2 * time.Second)
			o := lead.propose("x")
			c.until("committed", 10*time.Millisecond, func() bool { return o.appliedCount == 1 })
			c.run(time.Duration(pause) * 2 * time.Millisecond)
			r := other.read()
			c.until("read", 6*time.Millisecond, func() bool { return r.done })
		}
	}
}

// The leader must not delay entries for a follower whose clients are waiting for other clients' writes, as in BLPOP.
func TestFollowerWithWaitingClientsIsNotDelayable(t *testing.T) {
	listening := false
	c := newTestCluster(t, 143, 3, func(cfg *Config) { cfg.ClientsWaiting = func() bool { return listening } })
	listening = true
	c.run(2 * time.Second)
	lead := c.leader()
	for range 20 {
		o := lead.propose("x")
		c.until("committed", 10*time.Millisecond, func() bool { return o.appliedCount == 1 })
		for _, d := range c.nodes {
			c.until("applied", 3*time.Millisecond, func() bool { return len(d.sm.entries) == len(lead.sm.entries) })
		}
		c.run(20 * time.Millisecond)
	}
}

// A new leader delays no messages until it has measured which followers reply first.
func TestNewLeaderDelaysNoFollower(t *testing.T) {
	c := newTestCluster(t, 145, 3, nil)
	old := c.leader()
	next := c.node(old.i%3 + 1)
	moved := false
	old.n.Transfer(1, next.n.NodeID, func(err error) { moved = err == nil })
	old.needsTurn = true
	c.until("it leads", time.Second, func() bool { return next.n.groups.byID(1).isLeader() })
	for number, p := range next.n.peers.byNumber {
		if p.delay.delayable {
			t.Errorf("node %d is delayable for a leader that has heard from no follower", number)
		}
	}
	c.until("the old leader knows", time.Second, func() bool { return moved })
}

// The leader may delay its messages to the follower that the quorum does not need (the delayable one). While a client
// sends one request after another, that follower gets about one merged message per delayChainMax, the longest delay.
// The test counts those messages by the follower's replies.
func TestSerialRequestsAreBatchedForDelayableFollower(t *testing.T) {
	c := newTestCluster(t, 146, 3, nil)
	c.net.delay = time.Millisecond
	lead, _, delayable := delayablePeer(t, c)
	for name, request := range map[string]func(){
		"writes": func() {
			o := lead.propose("x")
			c.until("committed", time.Second, func() bool { return o.appliedCount == 1 })
		},
		"reads": func() {
			r := lead.read()
			c.until("read", time.Second, func() bool { return r.done })
		},
	} {
		const span = time.Second
		before := delayable.n.outbox.sentMessages
		for end := c.net.now + span; c.net.now < end; {
			request()
		}
		// Heartbeats add replies, and cut some delays short.
		if replies := delayable.n.outbox.sentMessages - before; replies > uint64(2*span/delayChainMax) {
			t.Errorf("%s: the delayable follower replied %d times", name, replies)
		}
	}
}

// A follower acknowledges each entry at once, and does not reply to the commit index that follows.
func TestFollowerSendsOneReplyPerSerialWrite(t *testing.T) {
	c := newTestCluster(t, 147, 3, nil)
	c.net.delay = time.Millisecond
	_, quick, _ := delayablePeer(t, c)
	const writes = 100
	before := quick.n.outbox.sentMessages
	for range writes {
		o := quick.propose("x")
		c.until("committed", 7*time.Millisecond, func() bool { return o.appliedCount == 1 })
	}
	if replies := quick.n.outbox.sentMessages - before; replies > writes*3/2 {
		t.Errorf("%d replies for %d writes", replies, writes)
	}
}
