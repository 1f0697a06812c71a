package sharded

import (
	"fmt"
	"maps"
	"slices"
)

const (
	keyspacePattern = "__keyspace@*"
	// fenceChannel has a message after each step, which tells a subscriber of one shard that no other will follow.
	fenceChannel = "fence"
)

// subscribeReceiver subscribes the receiver to the invalidations, and in some scripts to the messages too.
func (r *run) subscribeReceiver() {
	hearsMessages := r.script.oneIn(3) && !isLeftOut("subscribe")
	for _, s := range r.sides() {
		s.receiver.must("SUBSCRIBE", invalidationChannel)
		s.receiver.must("SUBSCRIBE", fenceChannel)
		if hearsMessages {
			s.receiver.must("SUBSCRIBE", r.script.channel())
		}
	}
}

func subscribe(r *run, a *actor) {
	s := r.script
	r.closeTransaction(a)
	if a.isSubscribed && s.oneIn(4) {
		r.unsubscribe(a)
		return
	}
	a.proto, a.isSubscribed = 3, true
	words := pick(s, cmd("SUBSCRIBE", s.channel()), cmd("SSUBSCRIBE", s.channel()), cmd("PSUBSCRIBE", keyspacePattern))
	r.runAs(a, cmd("HELLO", 3), cmd("SUBSCRIBE", fenceChannel), words)
	if words.is("PSUBSCRIBE") {
		r.skipEarlierEvents(a)
	}
}

// skipEarlierEvents discards the keyspace notifications of earlier steps, which may still have been on their way from
// other shards when the actor subscribed.
func (r *run) skipEarlierEvents(a *actor) {
	for _, p := range r.places {
		key := p.key("fence")
		r.runAsAdmin(p.db, cmd("SET", key, 1))
		channel := fmt.Sprintf("pmessage __keyspace@%d__:%s", p.db, key)
		for _, s := range r.sides() {
			for c := s.conns[a.index]; len(c.messages[channel]) == 0; {
				c.awaitPush(channel)
			}
		}
	}
	for _, s := range r.sides() {
		clear(s.conns[a.index].messages)
	}
}

// unsubscribe ends the subscriptions of an actor. The end of a connection would do so too, but at an unknown time.
func (r *run) unsubscribe(a *actor) {
	if !a.isSubscribed {
		return
	}
	r.closeTransaction(a)
	r.compareMessages()
	channel := r.script.channel()
	r.runAs(a, cmd("UNSUBSCRIBE", channel), cmd("SUNSUBSCRIBE", channel), cmd("PUNSUBSCRIBE", keyspacePattern),
		cmd("UNSUBSCRIBE", fenceChannel))
	a.isSubscribed = false
}

// compareMessages waits until each subscriber has the same messages on both clusters. Only the messages of one channel
// have an order, because the commands of a pipeline for different shards run in parallel.
func (r *run) compareMessages() {
	if r.hasDiverged {
		return
	}
	r.single.admin.must("PUBLISH", fenceChannel, "")
	r.compareMessagesOf(r.sharded.receiver.conn, r.single.receiver.conn)
	for _, a := range r.script.actors {
		if a.isSubscribed {
			r.compareMessagesOf(r.sharded.conns[a.index], r.single.conns[a.index])
		}
	}
}

func (r *run) compareMessagesOf(sharded, single *conn) {
	const fence = "message " + fenceChannel
	for len(single.messages[fence]) == 0 {
		single.awaitPush(fence)
	}
	delete(single.messages, fence)

	for channel, want := range single.messages {
		for len(sharded.messages[channel]) < len(want) {
			sharded.awaitPush(fmt.Sprintf("%s %q, and has %q", channel, want, sharded.messages[channel]))
		}
	}
	if !maps.EqualFunc(sharded.messages, single.messages, slices.Equal) {
		r.t.Fatalf("%v gets the messages\n%q\ninstead of\n%q", sharded, sharded.messages, single.messages)
	}
	clear(sharded.messages)
	clear(single.messages)
}
