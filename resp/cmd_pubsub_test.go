package resp

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/resp/internal/flow"
	"github.com/laurocaetano/foxtail/resp/internal/input"
	"github.com/laurocaetano/foxtail/resp/internal/pubsub"
	"github.com/laurocaetano/foxtail/resp/internal/relay"
)

// The transcript has no message that matches several patterns, because Redis delivers such a message in the order of
// its hash table.
func TestPubsubLikeRedis(t *testing.T) {
	compareTranscript(t, startOracle(t), 2, `
		A> SUBSCRIBE a
		A> SUBSCRIBE a b
		A> GET x
		A> SET x 1
		A> NOSUCH
		A> GET
		A> CLIENT ID
		A> PING
		A> PING x
		A> PING x y
		B> PUBLISH a hello
		B> PUBLISH c hello
		B> EVAL redis.call('publish',KEYS[1],ARGV[1])return'x' 1 a hello
		B> MULTI
		B> EVAL redis.call('set',KEYS[1],1);redis.call('publish',KEYS[1],ARGV[1])return'x' 1 a hello
		B> PUBLISH a then
		B> EXEC
		B> EVAL_RO return{redis.call('publish',KEYS[1],ARGV[1])and'y'} 1 a hello
		B> EVAL return{redis.pcall('publish',KEYS[1])} 1 a
		B> PUBLISH
		A> PSUBSCRIBE a*
		B> PUBLISH a hello
		B> PUBLISH ab hello
		B> EVAL return{redis.call('publish',KEYS[1],1),redis.call('publish',ARGV[2],2)} 1 a x ab
		B> EVAL return{redis.call('publish',KEYS[1],1),redis.call('spublish',ARGV[1],2)} 1 c a
		B> MULTI
		B> EVAL return(redis.call('publish',KEYS[1],1)) 1 b
		B> EVAL return(redis.call('publish',ARGV[1],1)) 0 a
		B> EXEC
		B> PUBSUB CHANNELS a*
		B> PUBSUB CHANNELS z*
		B> PUBSUB CHANNELS a* b
		B> PUBSUB NUMPAT
		B> PUBSUB NUMPAT x
		B> PUBSUB NUMSUB
		B> PUBSUB NUMSUB a b c
		B> PUBSUB
		B> PUBSUB X
		A> SSUBSCRIBE s
		A> SSUBSCRIBE s t
		B> SPUBLISH s 1
		B> EVAL return{redis.call('spublish',KEYS[1],1),redis.call('publish',KEYS[1],2)} 1 s
		B> PUBLISH s 1
		B> PUBSUB SHARDCHANNELS t*
		B> PUBSUB SHARDNUMSUB s t u
		A> HELLO 3
		A> MULTI
		A> SUBSCRIBE
		A> UNSUBSCRIBE zz
		A> UNSUBSCRIBE a
		A> UNSUBSCRIBE
		A> UNSUBSCRIBE
		A> PUNSUBSCRIBE a*
		A> PUNSUBSCRIBE
		A> GET x
		A> SUNSUBSCRIBE s
		A> SUNSUBSCRIBE
		A> SUNSUBSCRIBE
		A> GET x
		A> SUBSCRIBE q
		A> RESET
		A> GET x
		B> MULTI
		B> SUBSCRIBE z
		B> EXEC
		B> PING
		B> QUIT
		D> MULTI
		D> PUBLISH a 1
		D> DISCARD
	`)
}

func TestPubsubLikeRedisRESP3(t *testing.T) {
	compareTranscript(t, startOracle(t), 3, `
		C> SUBSCRIBE a
		C> GET nokey
		C> PING
		C> PING x
		B> PUBLISH a hi
		C> UNSUBSCRIBE b
		C> UNSUBSCRIBE
		C> UNSUBSCRIBE
		C> PSUBSCRIBE a* b*
		B> PUBLISH a in
		B> MULTI
		B> SET nokey 1
		B> PUBLISH a in
		B> GET nokey
		B> PUBLISH b in2
		B> EXEC
		B> MULTI
		B> PUBLISH a in
		B> EXEC
		D> WATCH nokey
		E> SET nokey 2
		D> MULTI
		D> SET nokey 3
		D> PUBLISH a never
		D> EXEC
		D> DEL nokey
		C> PUNSUBSCRIBE b*
		C> SSUBSCRIBE x
		B> SPUBLISH x y
		C> RESET
		C> GET nokey
	`)
}

// A subscriber receives its own message after the reply to PUBLISH, and never in the middle of a reply (rule P1 in
// pushes.go).
func TestOwnMessageArrivesAfterPublishReply(t *testing.T) {
	h := newHarness(t)
	c := h.dial()
	c.do("HELLO", "3")
	c.do("SUBSCRIBE", "a")
	message := ">3\r\n$7\r\nmessage\r\n$1\r\na\r\n$1\r\nx\r\n"
	c.expect(":1\r\n"+message, "PUBLISH", "a", "x")
	c.do("MULTI")
	c.do("SET", "k", "1")
	c.do("PUBLISH", "a", "x")
	c.do("GET", "k")
	c.expect("*3\r\n+OK\r\n:1\r\n$1\r\n1\r\n"+message, "EXEC")
	c.do("MULTI")
	c.do("PUBLISH", "a", "x")
	c.do("GET", "k")
	c.expect("*2\r\n:1\r\n$1\r\n1\r\n"+message, "EXEC")
}

func TestSubscriptionsSurviveReplyOff(t *testing.T) {
	h := newHarness(t)
	c, pub := h.dial(), h.dial()
	c.do("HELLO", "3")
	c.do("CLIENT", "REPLY", "OFF")
	c.expect(">3\r\n$9\r\nsubscribe\r\n$1\r\na\r\n:1\r\n", "SUBSCRIBE", "a")
	c.expect("", "PING")
	pub.expect(":1\r\n", "PUBLISH", "a", "x")
	h.runUntilIdle(c)
	if got, want := c.takeOutput(), ">3\r\n$7\r\nmessage\r\n$1\r\na\r\n$1\r\nx\r\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// A PUBLISH that is pipelined behind a write delivers its message only after the write has been applied.
func TestPublishWaitsForTheWriteBeforeIt(t *testing.T) {
	h := newHarness(t)
	h.rep.completesAtOnce = false
	c, sub := h.dial(), h.dial()
	sub.do("SUBSCRIBE", "a")
	c.send("SET", "k", "1")
	c.send("PUBLISH", "a", "x")
	h.turn(c, sub)
	if got := sub.takeOutput(); got != "" {
		t.Fatalf("received %q before the write was applied", got)
	}
	if err := h.rep.applyOldest(); err != nil {
		t.Fatal(err)
	}
	h.runUntilIdle(c, sub)
	if got := sub.takeOutput(); !strings.Contains(got, "message") {
		t.Errorf("received %q", got)
	}
	if got := c.takeOutput(); got != "+OK\r\n:1\r\n" {
		t.Errorf("answered %q", got)
	}
}

// A subscription uses more memory than the name of its channel, and maxmemory-clients must count that overhead.
func TestSubscriptionOverheadCountsAsClientMemory(t *testing.T) {
	h := newHarness(t)
	c := h.dial()
	before := c.memory()
	for i := range 1000 {
		c.do("SUBSCRIBE", fmt.Sprint(i))
	}
	if n := c.memory() - before; n < 100_000 {
		t.Errorf("1000 subscriptions count as %d bytes", n)
	}
}

// Once a transaction has been proposed, its PUBLISH takes effect even if the client disconnects. Its SUBSCRIBE does
// not.
func TestTransactionOfADeadClientIsPublished(t *testing.T) {
	h := newHarness(t)
	h.rep.completesAtOnce = false
	c, sub := h.dial(), h.dial()
	sub.do("SUBSCRIBE", "a")
	for _, words := range [][]string{{"MULTI"}, {"SET", "k", "1"}, {"SELECT", "3"}, {"SUBSCRIBE", "b"},
		{"PUBLISH", "a", "x"}, {"EXEC"}} {
		c.send(words...)
	}
	h.turn(c, sub)
	c.Closed()
	if err := h.rep.applyOldest(); err != nil {
		t.Fatal(err)
	}
	h.runUntilIdle(sub)
	if got := sub.takeOutput(); !strings.Contains(got, "message") {
		t.Errorf("received %q", got)
	}
	if n := h.srv.pushes.pubsub.TopicCount(pubsub.Channel); n != 1 {
		t.Errorf("%d channels, want 1", n)
	}
}

func TestSlowSubscriberIsDisconnected(t *testing.T) {
	h := newHarness(t, "--client-output-buffer-limit", "pubsub 10000 0 0")
	slow, quick, pub := h.dial(), h.dial(), h.dial()
	slow.do("SUBSCRIBE", "a")
	slow.do("PSUBSCRIBE", "a*", "*")
	quick.do("PSUBSCRIBE", "*")
	slow.sock.writeCapacity = 0
	message := strings.Repeat("x", 1000)
	for i := range 20 {
		pub.send("PUBLISH", "a", message)
		h.runUntilIdle(pub, quick)
		pub.takeOutput()
		if got := strings.Count(quick.takeOutput(), "pmessage"); got != 1 {
			t.Fatalf("message %d was delivered %d times to the quick one", i, got)
		}
	}
	if !slow.sock.closed {
		t.Error("the slow subscriber is still there")
	}
	pub.expect("*2\r\n$1\r\na\r\n:0\r\n", "PUBSUB", "NUMSUB", "a")
}

func TestSubscriberChurnLeaksNoState(t *testing.T) {
	h := newHarness(t)
	const n = 50
	conns := make([]*testConn, n)
	for i := range conns {
		conns[i] = h.dial()
		conns[i].do("SUBSCRIBE", "all", fmt.Sprintf("c%d", i%7))
		conns[i].do("PSUBSCRIBE", fmt.Sprintf("p%d*", i%5))
	}
	pub := h.dial()
	left := n
	for i := 0; i < n; i += 3 {
		switch i % 2 {
		case 0:
			conns[i].Closed()
		case 1:
			conns[i].do("UNSUBSCRIBE", "all")
		}
		left--
		pub.expect(fmt.Sprintf(":%d\r\n", left), "PUBLISH", "all", "x")
	}
	for _, c := range conns {
		if !c.life.Is(flow.Closed) {
			c.do("UNSUBSCRIBE")
			c.do("PUNSUBSCRIBE")
		}
	}
	p := &h.srv.pushes.pubsub
	if p.TopicCount(pubsub.Channel)+p.TopicCount(pubsub.Pattern)+p.Clients() != 0 {
		t.Errorf("left behind: %d channels, %d patterns, %d clients", p.TopicCount(pubsub.Channel),
			p.TopicCount(pubsub.Pattern), p.Clients())
	}
}

func TestPublishedMessagesReachOtherNodes(t *testing.T) {
	h := newHarness(t)
	var sent [][]byte
	h.srv.peers.broadcast = func(b []byte) { sent = append(sent, append([]byte(nil), b...)) }
	other := newHarness(t)
	sub := other.dial()
	sub.do("SUBSCRIBE", "a", "")
	sub.do("SSUBSCRIBE", "a")
	h.dial().expect(":0\r\n", "PUBLISH", "a", "one")
	h.dial().expect(":0\r\n", "SPUBLISH", "a", "two")
	h.dial().expect(":0\r\n", "PUBLISH", "", "")
	for _, b := range sent {
		other.srv.Deliver(b)
	}
	other.runUntilIdle(sub)
	want := "*3\r\n$7\r\nmessage\r\n$1\r\na\r\n$3\r\none\r\n*3\r\n$8\r\nsmessage\r\n$1\r\na\r\n$3\r\ntwo\r\n*3\r\n$7\r\nmessage\r\n$0\r\n\r\n$0\r\n\r\n"
	if got := sub.takeOutput(); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// A message that exceeds the output buffer limit of subscribers cannot be delivered. The subscribers of the channel are
// disconnected on every node, and the message is neither copied nor sent to other nodes.
func TestOversizedMessageDisconnectsSubscribers(t *testing.T) {
	h, other := newHarness(t), newHarness(t)
	h.srv.peers.broadcast = func(b []byte) {
		if len(b) > 100 {
			t.Errorf("%d bytes go to the other nodes", len(b))
		}
		other.srv.Deliver(b)
	}
	pub, here, there, elsewhere := h.dial(), h.dial(), other.dial(), other.dial()
	here.do("PSUBSCRIBE", "a*")
	there.do("SUBSCRIBE", "a")
	elsewhere.do("SUBSCRIBE", "b")
	pub.expect("+OK\r\n", "CONFIG", "SET", "client-output-buffer-limit", "pubsub 1000 0 0")
	pub.expect(":1\r\n", "PUBLISH", "a", strings.Repeat("x", 1001))
	h.runUntilIdle(here)
	other.runUntilIdle(there, elsewhere)
	if !here.sock.closed || !there.sock.closed || elsewhere.sock.closed {
		t.Errorf("closed: %v here, %v there, %v on another channel; want the first two", here.sock.closed,
			there.sock.closed, elsewhere.sock.closed)
	}
	if n := cap(h.srv.pushes.pending.bytes); n > 1000 {
		t.Errorf("%d bytes were copied", n)
	}
	pub.expect(":0\r\n", "PUBLISH", "a", "x")
}

// PUBSUB and PUBLISH count the subscribers on all nodes, not only the local ones.
func TestSubscriptionsPropagateToAllNodes(t *testing.T) {
	h, other := newHarness(t), newHarness(t)
	other.rep.status.Number = 2
	h.srv.peers.broadcast, other.srv.peers.broadcast = other.srv.Deliver, h.srv.Deliver
	here, there, asks := h.dial(), other.dial(), h.dial()
	there.do("SUBSCRIBE", "a", "b")
	there.do("PSUBSCRIBE", "a*", "x*")
	here.do("SUBSCRIBE", "a")
	here.do("PSUBSCRIBE", "x*")
	count := func(a, b string) {
		t.Helper()
		asks.expect("*4\r\n$1\r\na\r\n:"+a+"\r\n$1\r\nb\r\n:"+b+"\r\n", "PUBSUB", "NUMSUB", "a", "b")
	}
	count("2", "1")
	asks.expect("*2\r\n$1\r\na\r\n$1\r\nb\r\n", "PUBSUB", "CHANNELS")
	asks.expect(":2\r\n", "PUBSUB", "NUMPAT")
	asks.expect(":3\r\n", "PUBLISH", "a", "x")
	there.do("UNSUBSCRIBE", "b")
	count("2", "0")

	h.srv.Lost(2)
	count("1", "0")
	other.srv.Reached()
	other.dial().do("PING")
	count("2", "0")
	other.srv.peers.broadcast = func([]byte) {} // The other node's next update is lost.
	there.do("UNSUBSCRIBE", "a")
	count("2", "0")
	other.srv.peers.broadcast = h.srv.Deliver
	other.srv.Reached()
	other.dial().do("PING")
	count("1", "0")
}

// isLossNotice reports whether a message from another node says that the channel's subscribers have missed a message.
func isLossNotice(data []byte, channel string) bool {
	body, isOverflow := bytes.CutPrefix(data, []byte{msgVersion, msgOverflow})
	kind, name, _, err := pubsub.DecodeMessage(body)
	return isOverflow && err == nil && kind == pubsub.Channel && string(name) == channel
}

// lossRecorder is a relay.Host that records whether the subscribers of a channel have missed a message.
type lossRecorder struct {
	relay.Host
	channel string
	hasLoss bool
}

func (r *lossRecorder) Missed(class relay.Class) { r.hasLoss = r.hasLoss || class == relay.Any }

func (r *lossRecorder) Deliver(message []byte) {
	r.hasLoss = r.hasLoss || isLossNotice(append([]byte{msgVersion}, message...), r.channel)
}

// relaysLoss reports whether data is a relay frame that makes the subscribers of the channel miss a message.
func relaysLoss(host relay.Host, data []byte, channel string) bool {
	frame, isFrame := bytes.CutPrefix(data, []byte{msgVersion, msgRelayFrame})
	if !isFrame {
		return false
	}

	const process = 0x9e3779b97f4a7c15 // A relay ignores copies of its own stream, so no input should have this number.
	recorder := &lossRecorder{Host: host, channel: channel}
	err := relay.New(recorder, nil, process).Receive(frame)
	return err == nil && recorder.hasLoss
}

// resendWithGap returns a relay frame that reports positions 1 to 5 of the stream as lost. The parameter lost is the
// class of the messages in that gap.
func resendWithGap(lost relay.Class) []byte {
	return []byte{msgVersion, msgRelayFrame, 0, 2, 9, 0, 9, 5, 5, 5, 0, 1, byte(lost), 0, 0}
}

// FuzzDeliver computes its expected result with package relay itself, so this test checks the same outcomes against
// fixed values.
func TestRelayedGapDisconnectsOnlyAffectedSubscribers(t *testing.T) {
	const unknown = relay.Any + 1
	for lost, want := range map[relay.Class]bool{relay.None: false, relay.Events: false, relay.Any: true,
		unknown: true} {
		h := newHarness(t)
		c := h.dial()
		c.do("SUBSCRIBE", "a")

		h.srv.Deliver(resendWithGap(lost))
		h.runUntilIdle(c)
		if c.sock.closed != want {
			t.Errorf("after a gap of class %d, closed is %v, want %v", lost, c.sock.closed, want)
		}
	}
}

func FuzzDeliver(f *testing.F) {
	for _, lost := range []relay.Class{relay.None, relay.Events, relay.Any} {
		f.Add(resendWithGap(lost))
	}
	f.Add([]byte{msgVersion, msgRelayFrame, 0, 2, 9, 0, 9, 0, 1, 1, 0, 0, 0, 0, 0, 1, 4, msgOverflow, 0, 1, 'a'})
	f.Add([]byte{msgVersion, 0, 1, 'a', 'x'})
	f.Add([]byte{msgVersion, msgOverflow, 0, 1, 'b'})
	f.Add([]byte{msgVersion, msgOverflow, 0, 1, 'a', 'x'})
	f.Add([]byte{msgVersion, msgSubscriptions, 1, 0, 0, 0, 0, 0, 0, 0, 1, 0, 5, 1, 'a'})
	f.Add([]byte{msgVersion, 0, 200, 255, 255, 255, 255, 255, 255, 255, 255, 1})
	f.Fuzz(func(t *testing.T, data []byte) {
		if len(data) > 1 && data[1] == msgQuestion {
			t.Skip("it may close the connection: see FuzzQuestion")
		}
		h := newHarness(t)
		c := h.dial()
		c.do("SUBSCRIBE", "a")
		missesMessage := isLossNotice(data, "a") || relaysLoss(&h.srv.pushes.relay, data, "a")

		h.srv.Deliver(data)
		h.runUntilIdle(c)
		c.takeOutput()

		if missesMessage {
			if !c.sock.closed {
				t.Error("the subscriber has missed a message, and is still connected")
			}
			return
		}
		c.expect("*2\r\n$4\r\npong\r\n$0\r\n\r\n", "PING")
	})
}

func TestManySubscriptionsBeginAndEndInSteps(t *testing.T) {
	h, peer := newHarness(t), newHarness(t)
	h.srv.peers.broadcast = peer.srv.Deliver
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
		here, there := hub.TopicCount(pubsub.Channel), len(peer.srv.peers.remoteNodes.Topics(pubsub.Channel, nil))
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
	if c.takeOutput() != want.String()+"*2\r\n$4\r\npong\r\n$0\r\n\r\n" {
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
	c.sock.writeCapacity = 0
	c.do(append(append([]string{"SUBSCRIBE"}, numbers(50_000)...), "secret")...)
	admin.expect("+OK\r\n", "ACL", "SETUSER", "u", "resetchannels", "&[0-9]*")
	c.sock.writeCapacity = -1
	for range 20 {
		c.Writable()
		h.turn(c)
	}
	if !c.sock.closed || strings.Contains(c.takeOutput(), "secret") {
		t.Error("the client has subscribed to a channel that its user has lost")
	}
}

func TestSubscribeInATransactionStopsAtTheOutputLimit(t *testing.T) {
	h := newHarness(t)
	h.srv.lim.pubsubOutput.hard = 1000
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
		h.srv.lim.pubsubOutput.hard = limit
		c.do("MULTI")
		c.do("UNSUBSCRIBE")
		c.send("EXEC")
		for range 10 { // Each turn sends only a part of the output.
			h.turn(c)
		}
		if got := c.takeOutput(); c.sock.closed != closes || strings.HasSuffix(got, ":0\r\n") == closes {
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
	h.runUntilIdle()
	sent := map[byte]int{}
	h.srv.peers.broadcast = func(message []byte) { sent[message[1]]++ }
	laterTurn := func(conns ...*testConn) (isAnnounced bool) {
		clear(sent)
		h.now.Mono += time.Second
		h.turn(conns...)
		return sent[msgExtendTimeout] > 0
	}
	other.send("UNSUBSCRIBE")
	if laterTurn(other) || other.takeOutput() == "" {
		t.Error("the UNSUBSCRIBE of a client without subscriptions was treated as long")
	}
	other.send("PUBSUB", "CHANNELS", "f*")
	if !laterTurn(other) || other.takeOutput() != "" {
		t.Error("PUBSUB CHANNELS was not announced one turn ahead")
	}
	h.runUntilIdle(other)
	if other.takeOutput() != "*1\r\n$5\r\nfirst\r\n" {
		t.Error("PUBSUB CHANNELS has a wrong reply")
	}
	h.turn()
	h.srv.Reached()
	if !laterTurn() || sent[msgSubscriptions] != 1 {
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
	h.runUntilIdle()
	if laterTurn() {
		t.Error("the announcements continue after the cleanup")
	}
}
