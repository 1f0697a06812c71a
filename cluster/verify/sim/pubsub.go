package sim

import (
	"fmt"
	"strings"
	"time"

	respclient "github.com/laurocaetano/foxtail/resp/client"
)

// In some runs a few clients publish numbered messages, by PUBLISH or from a script, and others subscribe at any node.
// A subscriber must get each message once that was published after its subscription, or lose its connection. The only
// exception is the last messages of a publishing process that has ended.

func init() {
	actorFactories = append(actorFactories, func(w *world) actor {
		if !w.sessions || w.rng("audience", 0).IntN(2) == 0 {
			return nil
		}

		x := &audience{w: w, byText: map[string]*published{}}
		alwaysSyncs := w.mode == Always && !w.mixed
		isPlainRun := !w.updates && !w.disaster && w.source == nil
		logIsKept := alwaysSyncs && isPlainRun
		for i := range 2 {
			byScript := i == 1 && logIsKept
			c := &publisher{x: x, byScript: byScript, asyncClient: asyncClient{w: w, rand: w.rng("publisher", i)}}
			c.of = c
			x.publishers = append(x.publishers, c)
		}

		for i := range 4 {
			c := &subscriber{x: x, asyncClient: asyncClient{w: w, rand: w.rng("subscriber", i)}}
			c.of = c
			x.subscribers = append(x.subscribers, c)
		}
		return x
	})
}

const (
	audienceChannel = "audience"
	publishScript   = "return redis.call('PUBLISH', ARGV[1], ARGV[2])"
)

type audience struct {
	w           *world
	publishers  []*publisher
	subscribers []*subscriber
	messages    []*published
	byText      map[string]*published
	stopped     bool
}

// published is a message that a publisher has sent.
type published struct {
	number       int
	sentAt       time.Duration
	way          string     // how the message was published, for failure messages
	before       *published // previous message on the same connection; nil for messages from scripts
	origin       *proc      // node that received the PUBLISH; nil if a script published through the log
	generation   int
	acknowledged bool
}

func (m *published) text() string { return fmt.Sprint("message ", m.number) }

func (x *audience) newMessage(way string) *published {
	m := &published{number: len(x.messages), sentAt: x.w.now, way: way}
	x.messages = append(x.messages, m)
	x.byText[m.text()] = m
	return m
}

func (x *audience) start() {
	if x.w.shards && !x.w.forgets() {
		newForwardedPublisher(x).restart()
	}
	for _, c := range x.publishers {
		c.dropped()
	}
	for _, c := range x.subscribers {
		c.dropped()
	}
}

// end waits for the messages that are still on their way.
func (x *audience) end() {
	x.stopped = true
	x.w.until("each subscriber has every message, or is disconnected", settleLimit, func() bool {
		for _, c := range x.subscribers {
			if c.isOwed() {
				return false
			}
		}
		return true
	})
	for _, c := range x.subscribers {
		c.hangUp()
	}
}

// check only traces the number of messages. Delivery is verified by subscriber.received and audience.end.
func (x *audience) check() { x.w.trace.add(0, "audience", "%d messages", len(x.messages)) }

// publisher is a client that publishes numbered messages, one at a time.
type publisher struct {
	asyncClient
	x        *audience
	byScript bool
	last     *published // last message sent on the current connection
}

func (c *publisher) next() {
	switch {
	case c.x.stopped:
		c.hangUp()
	case c.sock == nil:
		c.connect(c.next)
	case c.rand.IntN(30) == 0:
		c.dropped()
	default:
		c.publish()
	}
}

func (c *publisher) publish() {
	m := c.x.newMessage("by a script")
	command := []string{"EVAL", publishScript, "0", audienceChannel, m.text()}
	if !c.byScript {
		m.way = "by PUBLISH"
		m.before = c.last
		m.origin, m.generation = c.p, c.sock.other.generation
		command = []string{"PUBLISH", audienceChannel, m.text()}
	}
	c.last = m
	c.then(giveUpAfter, c.dropped)
	c.send(command)
}

// received implements replyHandler.
func (c *publisher) received(v respclient.Value) {
	if v.IsError() {
		c.dropped()
		return
	}
	c.last.acknowledged = true
	c.then(between(c.rand, 0, 200*time.Millisecond), c.next)
}

// dropped implements replyHandler.
func (c *publisher) dropped() {
	c.hangUp()
	c.last = nil
	c.then(between(c.rand, 0, 200*time.Millisecond), c.next)
}

// subscriber is a client that checks for missing and duplicate messages. It stays connected until its connection
// fails.
type subscriber struct {
	asyncClient
	x    *audience
	got  map[*published]bool // received messages; nil until the subscription is confirmed
	from int                 // number of the first message that the subscriber must receive
}

func (c *subscriber) next() {
	switch {
	case c.x.stopped:
	case c.sock == nil:
		c.connect(c.next)
	default:
		c.send([]string{"SUBSCRIBE", audienceChannel})
	}
}

// received implements replyHandler.
func (c *subscriber) received(v respclient.Value) {
	// A library such as ioredis subscribes once on each connection, so an error leaves it connected and deaf. Redis,
	// too, refuses SUBSCRIBE during a long script.
	if v.IsError() {
		if !strings.HasPrefix(v.Str, "BUSY ") {
			c.w.failf("node %d leaves a subscriber connected and deaf: %s", c.p.i, v.Str)
		}
		c.dropped()
		return
	}

	if v.Elems[0].Str == "subscribe" {
		c.got = map[*published]bool{}
		c.from = len(c.x.messages)
		return
	}

	// A message has the form [type, channel, text]. m.before is the previous message from the same connection, which
	// must have arrived if it was published after the subscription began.
	switch m := c.x.byText[v.Elems[2].Str]; {
	case m == nil:
		c.w.failf("a subscriber at node %d gets %q, which was not published", c.p.i, v.Elems[2].Str)
	case c.got[m]:
		c.w.failf("a subscriber at node %d gets %q more often than it was published, which was at %v %s",
			c.p.i, m.text(), m.sentAt, m.way)
	case m.before != nil && m.before.number >= c.from && !c.got[m.before]:
		c.w.failf("a subscriber at node %d has missed message %d, and is not disconnected", c.p.i, m.before.number)
	default:
		c.got[m] = true
	}
}

// isOwed reports whether an acknowledged message has yet to reach the subscriber. It advances c.from past messages
// that were received or may be lost.
func (c *subscriber) isOwed() bool {
	if c.got == nil || c.p.node == nil || !c.p.member() {
		return false
	}
	for ; c.from < len(c.x.messages); c.from++ {
		m := c.x.messages[c.from]
		survives := m.origin == nil || m.origin.generation == m.generation && m.origin.member()
		if m.acknowledged && survives && !c.got[m] {
			return true
		}
	}
	return false
}

// dropped implements replyHandler.
func (c *subscriber) dropped() {
	c.hangUp()
	c.got = nil
	c.then(between(c.rand, 0, 300*time.Millisecond), c.next)
}
