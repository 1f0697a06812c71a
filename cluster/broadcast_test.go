package cluster

import (
	"encoding/binary"
	"fmt"
	"slices"
	"testing"
	"time"
)

// withRecordedBroadcasts returns a Config option that records the broadcasts that each node receives. It appends one
// list to *to each time a node is opened.
func withRecordedBroadcasts(to *[]*[]string) func(*Config) {
	return func(cfg *Config) {
		got := &[]string{}
		*to = append(*to, got)
		cfg.Received = func(data []byte) {
			// Record only the first 16 bytes and the length, because some messages are long.
			*got = append(*got, fmt.Sprintf("%s/%d", data[:min(len(data), 16)], len(data)))
		}
	}
}

// Short broadcasts are mixed with broadcasts that are long enough to be sent in pieces. The sender must not receive its
// own broadcasts.
func TestBroadcastIsDeliveredOnceAndInOrder(t *testing.T) {
	var got []*[]string
	c := newTestCluster(t, 1, 3, withRecordedBroadcasts(&got))
	from := c.node(2).n
	c.until("the links are up", 10*time.Second,
		func() bool { return from.peers.byNumber[1].isUp() && from.peers.byNumber[3].isUp() })
	var want []string
	for i := range 200 {
		data := fmt.Appendf(nil, "%016d", i)
		if i%50 == 7 {
			data = append(data, make([]byte, 3*pieceBytes)...)
		}
		from.Broadcast(data)
		want = append(want, fmt.Sprintf("%s/%d", data[:16], len(data)))
		if i%20 == 0 {
			c.run(5 * time.Millisecond)
		}
	}
	c.until("all have heard all", 10*time.Second, func() bool { return len(*got[0]) >= len(want) && len(*got[2]) >= len(want) })
	for i, g := range got {
		if i != 1 && !slices.Equal(*g, want) {
			t.Errorf("node %d heard %d broadcasts, not those %d that were sent", i+1, len(*g), len(want))
		}
	}
	if len(*got[1]) != 0 {
		t.Errorf("the sender heard %d of its own", len(*got[1]))
	}
}

// SendTo returns false for the sender itself, for an unknown node, and for a node that is down.
func TestSendToReachesOnlyTheAddressedNode(t *testing.T) {
	var got []*[]string
	c := newTestCluster(t, 4, 3, withRecordedBroadcasts(&got))
	n := c.node(1).n
	c.until("the links are up", 10*time.Second,
		func() bool { return n.peers.byNumber[2].isUp() && n.peers.byNumber[3].isUp() })
	if !n.SendTo(3, []byte("a")) || n.SendTo(1, []byte("b")) || n.SendTo(9, []byte("c")) {
		t.Error("want only the message to node 3 to be sent")
	}
	n.Broadcast([]byte("d"))
	c.until("all have heard", 10*time.Second, func() bool { return len(*got[1]) > 0 && len(*got[2]) > 1 })
	if two, three := *got[1], *got[2]; !slices.Equal(two, []string{"d/1"}) || !slices.Equal(three, []string{"a/1", "d/1"}) {
		t.Errorf("node 2 heard %v, node 3 %v", two, three)
	}
	c.kill(3)
	c.until("node 3 is gone", 10*time.Second, func() bool { return !n.SendTo(3, []byte("e")) })
}

// A broadcast is dropped for a peer that is down or whose link has a long queue. The peer does not get that broadcast
// later, and the queue stays bounded.
func TestBroadcastSkipsUnavailablePeers(t *testing.T) {
	var got []*[]string
	c := newTestCluster(t, 2, 3, withRecordedBroadcasts(&got))
	n := c.node(1).n
	c.kill(3)
	c.run(time.Second)
	before := n.broadcasts.dropped
	n.Broadcast([]byte("lost"))
	if n.broadcasts.dropped != before+1 {
		t.Errorf("%d broadcasts counted as dropped, want 1", n.broadcasts.dropped-before)
	}
	c.restart(3)
	c.until("node 3 is back", 20*time.Second, func() bool { return n.peers.byNumber[3].isUp() })
	n.Broadcast([]byte("found"))
	c.until("node 3 hears again", 10*time.Second, func() bool { return len(*got[3]) > 0 })
	if !slices.Equal(*got[3], []string{"found/5"}) {
		t.Errorf("node 3 heard %v", *got[3])
	}

	big := make([]byte, 1<<20)
	for range 100 {
		n.Broadcast(big)
	}
	for _, number := range n.peers.sortedNumbers {
		if unsent := n.peers.byNumber[number].link.unsentBytes; unsent > broadcastUnsentMax+len(big)+4096 {
			t.Errorf("%d bytes wait for node %d", unsent, number)
		}
	}
	if n.broadcasts.dropped < 100 {
		t.Errorf("%d dropped, want most", n.broadcasts.dropped)
	}
}

// After a reconnect, the old link may still deliver older broadcasts, duplicates, or broadcasts of the peer's previous
// process. The receiver must drop them.
func TestBroadcastDropsStaleMessagesFromOldLinks(t *testing.T) {
	var got []*[]string
	c := newTestCluster(t, 3, 2, withRecordedBroadcasts(&got))
	n := c.node(1).n
	p := n.peers.byNumber[2]
	cast := func(inc, seq uint64, data string) []byte {
		b := binary.LittleEndian.AppendUint32(nil, 0)
		b = binary.LittleEndian.AppendUint64(b, inc)
		b = binary.LittleEndian.AppendUint64(b, seq)
		return append(b, data...)
	}
	inc := p.presence.incarnation
	for _, payload := range [][]byte{cast(inc, 5, "a"), cast(inc, 4, "late"), cast(inc, 5, "again"), cast(inc+2, 9, "from before"), cast(inc, 6, "b")} {
		if err := n.onMessage(p, fBroadcast, payload); err != nil {
			t.Fatal(err)
		}
	}
	if want := []string{"a/1", "b/1"}; !slices.Equal(*got[0], want) {
		t.Errorf("heard %v, want %v", *got[0], want)
	}
	for _, payload := range [][]byte{cast(inc, 0, ""), cast(inc, 7, "")[:19]} {
		if n.onMessage(p, fBroadcast, payload) == nil {
			t.Errorf("%v is accepted", payload)
		}
	}
	// A node ignores a message of an unknown type.
	if err := n.onMessage(p, fBroadcast+100, cast(inc, 8, "")); err != nil {
		t.Error(err)
	}
}
