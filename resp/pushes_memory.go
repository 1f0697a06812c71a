package resp

import (
	"unsafe"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/internal/relay"
	"github.com/laurocaetano/foxtail/resp/pubsub"
)

// pendingPushesMax is the memory from which no more pushes are held (P4), unless the output limit is higher.
const pendingPushesMax = 32 << 20

// isFull reports whether the pending pushes have reached their bound. The last push may exceed the bound, so that a
// single message is limited only by the output limit.
func (p *pushes) isFull() bool {
	size := len(p.pending.bytes) + len(p.pending.items)*int(unsafe.Sizeof(pendingPush{})) - p.pending.relayed.size
	return int64(size) >= max(pendingPushesMax, p.lim.pubsub.hard)
}

// hold makes a message pending, or notes which subscribers miss it.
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

// holdLogged holds a message that comes from the log. A message without subscribers takes no room.
func (p *pushes) holdLogged(k pubsub.Kind, channel, message []byte) {
	p.holdFromEngine(pendingPush{topic: k}, p.relay.recordsLog(), channel, message)
}

// holdFromEngine holds a message for the subscribers here and at other shards. inStream says that the other shards get
// it by the shard's stream.
func (p *pushes) holdFromEngine(it pendingPush, inStream bool, channel, message []byte) {
	if it.logged = !inStream; inStream {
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

// relayedPushes accounts for the pending pushes of kind pushRelayed.
type relayedPushes struct {
	size      int
	lost      int // messages that did not fit. They follow all that did
	lostClass relay.Class
}

func (it *pendingPush) class() relay.Class {
	if it.isEvent {
		return relay.Events
	}
	return relay.Any
}

// holdRelayed holds a message for the shard's stream. The stream has all messages, because a subscription at another
// node may not be known here yet.
func (p *pushes) holdRelayed(it pendingPush, channel, message []byte) {
	n := &p.pending.relayed
	if n.size >= relayedPushesMax {
		n.lost, n.lostClass = n.lost+1, max(n.lostClass, it.class())
		return
	}
	it.kind = pushRelayed
	n.size += len(channel) + len(message) + int(unsafe.Sizeof(it))
	p.pending.add(it, channel, message)
}

// holdEvent holds the messages of a keyspace event.
func (p *pushes) holdEvent(ev engine.Event) {
	b, it := p.eventBuffer, pendingPush{topic: pubsub.Channel, isEvent: true}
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

// holdInvalidation makes the invalidation of a key pending, or that of all keys if there is no room.
func (p *pushes) holdInvalidation(it pendingPush, key []byte) {
	if p.isFull() {
		p.pending.addAllInvalid()
		return
	}
	p.pending.add(it, key, nil)
}
