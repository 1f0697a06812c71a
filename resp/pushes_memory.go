package resp

import (
	"unsafe"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/internal/relay"
	"github.com/laurocaetano/foxtail/resp/pubsub"
)

// pendingPushesMax is the size limit, in bytes, of the buffer of undelivered push messages (invariant P4). A higher
// pubsub output buffer limit replaces this limit.
const pendingPushesMax = 32 << 20

// isFull reports whether the pending pushes have reached their bound. The last push may exceed the bound, so that a
// single message is limited only by the output limit.
func (p *pushes) isFull() bool {
	size := len(p.pending.bytes) + len(p.pending.items)*int(unsafe.Sizeof(pendingPush{})) - p.pending.relayed.size
	return int64(size) >= max(pendingPushesMax, p.lim.pubsub.hard)
}

// hold buffers a pub/sub message for delivery after the current reply. If the buffer is full, hold records the loss
// instead, so that the affected subscribers are disconnected.
func (p *pushes) hold(it pendingPush, channel, message []byte) {
	if !p.isFull() {
		p.pending.add(it, channel, message)
		return
	}
	p.pubsub.Lose(&p.pending.lost, it.topic, channel)
	if it.logged && p.tellsShards() {
		p.peers.others.Lose(&p.pending.lostElsewhere, it.topic, channel)
	}
}

// holdLogged buffers, for later delivery, a message that was published while a log entry was applied. A message
// without subscribers takes no space in the buffer.
func (p *pushes) holdLogged(k pubsub.Kind, channel, message []byte) {
	p.holdFromEngine(pendingPush{topic: k}, p.relay.recordsLog(), channel, message)
}

// holdFromEngine buffers a message from the engine for the subscribers on this node and on other shards. If inStream
// is true, other shards get the message through this shard's relay stream; otherwise the leader sends it directly.
func (p *pushes) holdFromEngine(it pendingPush, inStream bool, channel, message []byte) {
	it.logged = !inStream
	if inStream {
		p.holdRelayed(it, channel, message)
	}
	if p.isFull() || p.pubsub.Receivers(it.topic, channel) > 0 ||
		it.logged && p.tellsShards() && p.peers.others.AnyReceives(it.topic, channel) {
		p.hold(it, channel, message)
	}
}

// relayedPushesMax bounds the pending messages for other shards. They have a bound of their own, so that they never
// displace the messages for the subscribers here.
const relayedPushesMax = 16 << 20

// relayedPushes counts the bytes of the buffered messages for other shards, and the messages that were dropped at the
// size limit.
type relayedPushes struct {
	size      int
	lost      int // lost counts the dropped messages, all of which are newer than the buffered ones.
	lostClass relay.Class
}

func (it *pendingPush) class() relay.Class {
	if it.isEvent {
		return relay.Events
	}
	return relay.Any
}

// holdRelayed buffers a message for the relay stream to other shards. The stream also carries messages without known
// subscribers, because a subscription on another node may not be known here yet.
func (p *pushes) holdRelayed(it pendingPush, channel, message []byte) {
	n := &p.pending.relayed
	if n.size >= relayedPushesMax {
		n.lost++
		n.lostClass = max(n.lostClass, it.class())
		return
	}
	it.kind = pushRelayed
	n.size += len(channel) + len(message) + int(unsafe.Sizeof(it))
	p.pending.add(it, channel, message)
}

// holdEvent buffers the __keyspace and __keyevent notifications for an event, as far as they are enabled.
func (p *pushes) holdEvent(ev engine.Event) {
	b := p.eventBuffer
	it := pendingPush{topic: pubsub.Channel, isEvent: true}
	inStream := ev.Class != engine.NotifyKeyMiss && p.relay.recordsLog() // reads cause misses, and are not in the log
	if p.lim.notify.Keyspace {
		b = pubsub.AppendKeyspace(b[:0], ev.DB, ev.Key)
		channelEnd := len(b)
		b = append(b, ev.Name...)
		p.holdFromEngine(it, inStream, b[:channelEnd], b[channelEnd:])
	}
	if p.lim.notify.Keyevent {
		b = pubsub.AppendKeyevent(b[:0], ev.DB, ev.Name)
		p.holdFromEngine(it, inStream, b, ev.Key)
	}
	if cap(b) <= pendingPushesKept {
		p.eventBuffer = b
	}
}

// holdInvalidation buffers the invalidation of a key for tracking clients. If the buffer is full, it buffers an
// invalidation of all keys instead.
func (p *pushes) holdInvalidation(it pendingPush, key []byte) {
	if p.isFull() {
		p.pending.addAllInvalid()
		return
	}
	p.pending.add(it, key, nil)
}
