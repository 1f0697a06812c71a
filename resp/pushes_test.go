package resp

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/internal/pubsub"
)

func TestExpensivePatternDisconnectsSubscriber(t *testing.T) {
	tier.Medium(t)
	h := newHarness(t)
	costly, cheap, pub := h.dial(), h.dial(), h.dial()
	pattern, channel := "*"+strings.Repeat("a?", 5000)+"b*", strings.Repeat("a", 100_000)
	costly.do("PSUBSCRIBE", pattern)
	cheap.do("PSUBSCRIBE", "*a")
	pub.expect(":1\r\n", "PUBLISH", channel, "x")
	h.runUntilIdle(costly, cheap)
	if n := strings.Count(cheap.takeOutput(), "pmessage"); n != 1 || !costly.sock.closed || cheap.sock.closed {
		t.Errorf("%d messages, closed: costly %v, cheap %v; want 1, true, false",
			n, costly.sock.closed, cheap.sock.closed)
	}
	cheap.do("SUBSCRIBE", channel)
	pub.expect("-ERR the pattern takes too long to match against the channel names\r\n", "PUBSUB", "CHANNELS", pattern)
}

func TestManyPatternsAndNotifications(t *testing.T) {
	tier.Medium(t)
	const n = 3000
	h := newHarness(t)
	costly, prefixed, writer := h.dial(), h.dial(), h.dial()
	writer.expect("+OK\r\n", "CONFIG", "SET", "notify-keyspace-events", "KA")
	unanchored, anchored, mset := []string{"PSUBSCRIBE"}, []string{"PSUBSCRIBE"}, []string{"MSET"}
	for i := range n {
		unanchored = append(unanchored, fmt.Sprintf("*a*%d*x", i))
		anchored = append(anchored, fmt.Sprintf("__keyspace@0__:a%d:*", i))
		mset = append(mset, fmt.Sprintf("a%d:b", i), "1")
	}
	costly.do(unanchored...)
	prefixed.do(anchored...)
	writer.expect("+OK\r\n", mset...)
	h.runUntilIdle(costly, prefixed)
	if got := strings.Count(prefixed.takeOutput(), "pmessage"); got != n || !costly.sock.closed {
		t.Errorf("%d messages, costly closed: %v; want %d, true", got, costly.sock.closed, n)
	}
}

func TestPendingPushesAreBounded(t *testing.T) {
	tier.Medium(t)
	for _, undone := range []bool{false, true} {
		h := newHarness(t)
		flooded, quiet, caching := h.dial(), h.dial(), h.dial()
		quiet.expect("+OK\r\n", "CONFIG", "SET", "notify-keyspace-events", "KA")
		flooded.do("PSUBSCRIBE", "__keyspace@0__:k*")
		quiet.do("SUBSCRIBE", "other")
		caching.do("HELLO", "3")
		caching.do("CLIENT", "TRACKING", "ON")
		caching.do("GET", "cached")
		p := &h.srv.pushes
		key := []byte(strings.Repeat("k", 1<<20))
		p.pending.onUndo(false)
		for range 40 {
			p.Event(engine.Event{Class: engine.NotifyString, Name: "set", Key: key})
		}
		p.Event(engine.Event{Class: engine.NotifyString, Name: "set", Key: []byte("cached")})
		if n := len(p.pending.bytes); n > 33<<20 {
			t.Errorf("%d bytes are pending", n)
		}
		want := ">2\r\n$10\r\ninvalidate\r\n_\r\n"
		if undone {
			p.pending.onUndo(true)
			p.bufferLogged(pubsub.Channel, []byte("other"), nil)
			want = ""
		}
		p.deliver()
		h.runUntilIdle(flooded, quiet, caching)
		if got := caching.takeOutput(); got != want || flooded.sock.closed == undone || quiet.sock.closed {
			t.Errorf("undone %v: invalidation %q, closed: flooded %v, quiet %v",
				undone, got, flooded.sock.closed, quiet.sock.closed)
		}
	}
}

func TestLostMessageDisconnectsSubscribersOnAnotherShard(t *testing.T) {
	h, other := newHarness(t), newHarness(t)
	other.rep.status.Number = 2
	other.srv.peers.broadcast = h.srv.Deliver
	byPattern, byName, quiet := other.dial(), other.dial(), other.dial()
	byPattern.do("PSUBSCRIBE", "a*")
	byName.do("SUBSCRIBE", "ab")
	quiet.do("PSUBSCRIBE", "b*")
	var lost pubsub.Losses
	h.srv.peers.remoteNodes.Lose(&lost, pubsub.Channel, []byte("ab"))
	for _, loss := range h.srv.peers.remoteNodes.LossesAt(2, &lost) {
		other.srv.Deliver(pubsub.AppendLoss([]byte{msgVersion, msgOverflow}, loss))
	}
	other.runUntilIdle(byPattern, byName, quiet)
	if lost.Len() != 2 || !byPattern.sock.closed || !byName.sock.closed || quiet.sock.closed {
		t.Errorf("%d losses, closed: %v, %v, %v; want 2 and the first two",
			lost.Len(), byPattern.sock.closed, byName.sock.closed, quiet.sock.closed)
	}
}

// The node must report waiting clients as long as any client is blocked, subscribed, tracking or monitoring. Otherwise
// the leader would delay telling the node about the writes of other nodes.
func TestNodeReportsWhetherClientsAreListening(t *testing.T) {
	for _, words := range [][]string{
		{"BLPOP", "q", "0"}, {"SUBSCRIBE", "c"}, {"PSUBSCRIBE", "c*"}, {"SSUBSCRIBE", "c"},
		{"CLIENT", "TRACKING", "ON", "BCAST"}, {"MONITOR"},
	} {
		h := newHarness(t)
		c := h.dial()
		c.do("HELLO", "3")
		if h.srv.ClientsWaiting() {
			t.Fatal("nobody has asked for anything")
		}
		c.do(words...)
		if !h.srv.ClientsWaiting() {
			t.Errorf("%q: the node does not listen", words)
		}
		c.sock.eof = true
		h.turn(c)
		if h.srv.ClientsWaiting() {
			t.Errorf("%q: the client is gone, and the node listens", words)
		}
	}
}

// The other node is of the same shard, so it gets a script's message from the log, and must not get a second copy.
func TestMessageFromBeforeTheSecondShardIsNotSentToOtherNodes(t *testing.T) {
	l := newLinkedNodes(t, 2)
	leader := l.nodes[0]
	here, there := leader.dial(), l.nodes[1].dial()
	here.do("SUBSCRIBE", "news")
	there.do("SUBSCRIBE", "news")
	l.settle(time.Second)

	leader.srv.pushes.onPublish(engine.Message{Channel: []byte("news"), Text: []byte("hello")})
	leader.rep.placement = &Placement{Own: 1, Shards: true}
	leader.srv.Begin(leader.now)
	leader.srv.pushes.deliver()
	l.deliver()
	if own, other := here.takeOutput(), there.takeOutput(); !strings.Contains(own, "hello") || other != "" {
		t.Errorf("the leader's subscriber gets %q, and the other node's subscriber gets %q", own, other)
	}
}
