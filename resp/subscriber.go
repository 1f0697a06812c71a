package resp

import (
	"slices"

	"github.com/laurocaetano/foxtail/resp/internal/flow"
	"github.com/laurocaetano/foxtail/resp/internal/input"
	"github.com/laurocaetano/foxtail/resp/pubsub"
)

// subscriber changes the subscriptions of one kind that a connection has.
type subscriber struct {
	conn *Conn
	kind pubsub.Kind
}

// subscribe subscribes the client to the named channels or patterns, and confirms each with a push message. The
// confirmations are written like pub/sub messages, so CLIENT REPLY does not suppress them.
func (s subscriber) subscribe(names [][]byte) {
	c := s.conn
	if len(names) <= input.StepArgs || c.inExec {
		s.subscribeStep(names)
	} else {
		inSteps(s, keepArgs(&c.in, names), subscriber.subscribeIfPermitted)
	}
}

// subscribeIfPermitted checks the permissions again, because they may have changed since the first step (S7).
func (s subscriber) subscribeIfPermitted(names [][]byte) {
	c := s.conn
	k := s.kind
	isDenied := func(name []byte) bool { return !c.user.ChannelOK(name, k == pubsub.Pattern) }
	if c.user != nil && slices.ContainsFunc(names, isDenied) {
		c.expel()
	} else {
		s.subscribeStep(names)
	}
}

// inSteps passes channel names or patterns to step in batches, one batch per turn of the event loop, so that other
// clients are served in between. The request pauses while the client does not read its confirmations. Inside MULTI,
// step gets all names at once, because a transaction cannot be interrupted.
func inSteps[T any](s subscriber, names []T, step func(subscriber, []T)) {
	c := s.conn
	n := len(names)
	if !c.inExec {
		n = min(n, input.StepArgs)
	}
	step(s, names[:n])
	if rest := names[n:]; len(rest) > 0 && !c.life.Reached(flow.Closing) {
		c.hold(flow.Order, nil, nil)
		c.held.then = func() { inSteps(s, rest, step) }
		c.held.size = c.in.CommandSize() + len(rest)*input.ArgBytes
		c.slice.isOver = true
	}
}

func (s subscriber) subscribeStep(names [][]byte) {
	c := s.conn
	k := s.kind
	for _, name := range names {
		if c.life.Is(flow.Closed) || s.overflows(0) {
			return // The connection has closed during its transaction, or will close.
		}
		if c.subs == nil {
			hub := &c.srv.pushes.pubsub
			if c.mode == Sentinel {
				hub = &c.srv.sentinel.hub
			}
			c.subs = hub.NewClient(c)
			c.subs.Overflowed = func() bool { return c.out.Overflowed() }
			c.subs.Missed = func() { closeAfterGap(c) }
		}
		if p := &c.srv.pushes; p.pubsub.Clients() == 0 {
			p.relay.subscribedAt = p.now.Mono
			p.relay.bell.Ring()
		}
		c.subs.Subscribe(k, name)
		confirmSubscribed(&c.out, c.subs, k, name)
	}
	limit := c.srv.lim.queryBuffer
	if c.standing == stranger {
		limit = min(limit, subscriptionsMax)
	}
	if int64(c.subs.Size()) > limit {
		c.srv.log.Warn("closing client whose subscriptions take more than max query buffer length",
			"client", c.describe())
		c.srv.stats.QueryLimit++
		c.life.Advance(flow.Closing)
	}
}

// closeAfterGap disconnects a subscriber that has missed a message, so that the loss is not silent (invariant P5). The
// earlier messages are sent first, unless the client has an unanswered request, which could delay the close
// indefinitely.
func closeAfterGap(c *Conn) {
	switch {
	case c.life.Is(flow.Closed):
	case c.queue.Empty():
		c.life.Advance(flow.Closing)
		c.queueFlush()
	default:
		c.kill()
	}
}

func (s subscriber) unsubscribe(names [][]byte) {
	c := s.conn
	k := s.kind
	switch {
	case len(names) > input.StepArgs:
		inSteps(s, keepArgs(&c.in, names), unsubscribeStep)
	case len(names) > 0:
		unsubscribeStep(s, names)
	case c.subs.Count(k) > 0:
		inSteps(s, c.subs.Names(k), unsubscribeStep)
	default:
		confirmUnsubscribed(&c.out, c.subs, k, nil)
	}
}

func unsubscribeStep[T string | []byte](s subscriber, names []T) {
	c := s.conn
	subscribed := min(len(names), s.conn.subs.Count(s.kind))
	// The connection remains a subscriber while names[:subscribed] are confirmed, so the pubsub output buffer limit
	// applies to these confirmations.
	if subscribed > 0 && s.overflows(unsubscribedBytesMin(names[:subscribed])) {
		return
	}
	for _, name := range names {
		c.subs.Unsubscribe(s.kind, string(name))
		confirmUnsubscribed(&c.out, c.subs, s.kind, []byte(name))
	}
}

// overflows reports whether the output buffer has overflowed. Inside EXEC, it first checks whether the given number of
// additional bytes would exceed the pubsub output limit. If so, the next flush closes the connection, as in Redis. The
// limit thus bounds the subscription changes of a transaction, which cannot yield to the event loop.
func (s subscriber) overflows(bytes int) bool {
	if c := s.conn; c.inExec && c.srv.lim.isOverPubsubLimit(c.out.Len()+bytes-writeSizeMax) {
		c.out.Overflow()
	}
	return s.conn.out.Overflowed()
}
