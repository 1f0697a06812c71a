package resp

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/node/acceptance/tier"
	"github.com/laurocaetano/foxtail/resp/internal/input"
	"github.com/laurocaetano/foxtail/resp/pubsub"
)

func TestManySubscriptionsBeginAndEndInSteps(t *testing.T) {
	h, peer := newHarness(t), newHarness(t)
	h.srv.peers.cast = peer.srv.Deliver
	c := h.dial()
	hub := &h.srv.pushes.pubsub
	names := numbers(3 * input.StepArgs)
	settle := func(what string, want int) {
		t.Helper()
		for range 50 {
			before := hub.TopicCount(pubsub.Channel)
			h.turn(c)
			if n := hub.TopicCount(pubsub.Channel) - before; max(n, -n) > input.StepArgs {
				t.Fatalf("%s: one turn has changed %d subscriptions", what, n)
			}
		}
		here, there := hub.TopicCount(pubsub.Channel), len(peer.srv.peers.others.Topics(pubsub.Channel, nil))
		if here != want || there != want {
			t.Fatalf("%s: %d channels, and %d at another node, want %d", what, here, there, want)
		}
	}
	var want strings.Builder
	for i, name := range names {
		fmt.Fprintf(&want, "*3\r\n$9\r\nsubscribe\r\n$%d\r\n%s\r\n:%d\r\n", len(name), name, i+1)
	}
	c.send(append([]string{"SUBSCRIBE"}, names...)...)
	c.send("PING")
	settle("SUBSCRIBE", len(names))
	if c.got() != want.String()+"*2\r\n$4\r\npong\r\n$0\r\n\r\n" {
		t.Error("the confirmations are incomplete or out of order")
	}
	h.srv.Reached()
	settle("the full list", len(names))
	c.send("UNSUBSCRIBE")
	settle("UNSUBSCRIBE", 0)
	c.send(append([]string{"SUBSCRIBE"}, names...)...)
	settle("SUBSCRIBE", len(names))
	c.Closed()
	if hub.TopicCount(pubsub.Channel) != len(names)-input.StepArgs {
		t.Error("the disconnect has not taken exactly one step")
	}
	settle("the disconnect", 0)
}

func TestLaterStepsOfSubscribeObeyChangedPermissions(t *testing.T) {
	h := newHarness(t)
	admin, c := h.dial(), h.dial()
	admin.expect("+OK\r\n", "ACL", "SETUSER", "u", "on", "nopass", "+@all", "&*")
	c.expect("+OK\r\n", "AUTH", "u", "p")
	c.sock.room = 0
	c.do(append(append([]string{"SUBSCRIBE"}, numbers(50_000)...), "secret")...)
	admin.expect("+OK\r\n", "ACL", "SETUSER", "u", "resetchannels", "&[0-9]*")
	c.sock.room = -1
	for range 20 {
		c.Writable()
		h.turn(c)
	}
	if !c.sock.closed || strings.Contains(c.got(), "secret") {
		t.Error("the client has subscribed to a channel that its user has lost")
	}
}

func TestSubscribeInATransactionStopsAtTheOutputLimit(t *testing.T) {
	h := newHarness(t)
	h.srv.lim.pubsub.hard = 1000
	c := h.dial()
	hub := &h.srv.pushes.pubsub
	most := 0
	hub.OnNews = func() { most = max(most, hub.TopicCount(pubsub.Channel)) }
	c.do("MULTI")
	c.do(append([]string{"SUBSCRIBE"}, numbers(50_000)...)...)
	c.do("EXEC")
	if !c.sock.closed || most > 20_000 {
		t.Errorf("%d subscriptions were made, and the connection is closed: %v", most, c.sock.closed)
	}
}

func TestUnsubscribeInATransactionObeysTheOutputLimit(t *testing.T) {
	for limit, closes := range map[int64]bool{1000: true, 32 << 20: false} {
		h := newHarness(t)
		c := h.dial()
		c.do("HELLO", "3")
		c.do(append([]string{"SUBSCRIBE"}, numbers(20_000)...)...)
		h.srv.lim.pubsub.hard = limit
		c.do("MULTI")
		c.do("UNSUBSCRIBE")
		c.send("EXEC")
		for range 10 { // Each turn sends only a part of the output.
			h.turn(c)
		}
		if got := c.got(); c.sock.closed != closes || strings.HasSuffix(got, ":0\r\n") == closes {
			t.Errorf("limit %d: %d bytes of replies, and the connection is closed: %v", limit, len(got), c.sock.closed)
		}
	}
}

func TestVeryLongListOfChannelsIsSentInSteps(t *testing.T) {
	tier.Medium(t)
	var hub pubsub.Hub
	var others pubsub.Others
	c := hub.NewClient(nil)
	for i := range input.ListStep + 1 {
		c.Subscribe(pubsub.Channel, fmt.Append(nil, i))
	}
	for _, isFirst := range []bool{true, false} {
		hub.News(1, isFirst, func(news []byte) {
			if err := others.Learn(news); err != nil {
				t.Fatal(err)
			}
		})
		if hub.HasNews() != isFirst {
			t.Errorf("after the first step: %v; more follows: %v", isFirst, hub.HasNews())
		}
	}
	if n := len(others.Topics(pubsub.Channel, nil)); n != input.ListStep+1 {
		t.Errorf("the other node knows %d channels", n)
	}
}

func TestLongWorkOnSubscriptionsIsAnnounced(t *testing.T) {
	tier.Medium(t)
	h := newHarness(t)
	c := h.dial()
	other := h.dial()
	hub := &h.srv.pushes.pubsub
	c.do("HELLO", "3")
	c.do("SUBSCRIBE", "first")
	for _, name := range numbers(input.ManyArgs + 2*input.StepArgs) {
		c.subs.Subscribe(pubsub.Channel, []byte(name))
	}
	h.rest()
	sent := map[byte]int{}
	h.srv.peers.cast = func(message []byte) { sent[message[1]]++ }
	laterTurn := func(conns ...*testConn) (isAnnounced bool) {
		clear(sent)
		h.now.Mono += time.Second
		h.turn(conns...)
		return sent[castPatience] > 0
	}
	other.send("UNSUBSCRIBE")
	if laterTurn(other) || other.got() == "" {
		t.Error("the UNSUBSCRIBE of a client without subscriptions was treated as long")
	}
	other.send("PUBSUB", "CHANNELS", "f*")
	if !laterTurn(other) || other.got() != "" {
		t.Error("PUBSUB CHANNELS was not announced one turn ahead")
	}
	h.rest(other)
	if other.got() != "*1\r\n$5\r\nfirst\r\n" {
		t.Error("PUBSUB CHANNELS has a wrong reply")
	}
	h.turn()
	h.srv.Reached()
	if !laterTurn() || sent[castSubscriptions] != 1 {
		t.Error("the full list has not begun with an announcement and one small step")
	}
	c.do("MULTI")
	c.do("UNSUBSCRIBE")
	c.send("EXEC")
	if !laterTurn(c) || hub.TopicCount(pubsub.Channel) <= input.ManyArgs {
		t.Error("the transaction was not announced one turn ahead")
	}
	for c.Closed(); hub.TopicCount(pubsub.Channel) > input.StepArgs; {
		if !laterTurn() {
			t.Fatalf("the cleanup is not announced with %d channels left", hub.TopicCount(pubsub.Channel))
		}
	}
	h.rest()
	if laterTurn() {
		t.Error("the announcements continue after the cleanup")
	}
}
