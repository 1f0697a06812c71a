package resp

import (
	"unsafe"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/pubsub"
)

// pendingPushesMax is the memory from which no more pushes are held (P4), unless the output limit is higher.
const pendingPushesMax = 32 << 20

// isFull reports whether the pending pushes have reached their bound. The last push may exceed the bound, so that a
// single message is limited only by the output limit.
func (p *pushes) isFull() bool {
	size := len(p.pending.bytes) + len(p.pending.items)*int(unsafe.Sizeof(pendingPush{}))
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
	if p.isFull() || p.pubsub.Receivers(k, channel) > 0 || p.tellsShards() && p.peers.others.AnyReceives(k, channel) {
		p.hold(pendingPush{topic: k, logged: true}, channel, message)
	}
}

// holdEvent holds the messages of a keyspace event.
func (p *pushes) holdEvent(ev engine.Event) {
	b := p.eventBuffer
	if p.lim.notify.Keyspace {
		b = pubsub.AppendKeyspace(b[:0], ev.DB, ev.Key)
		channelEnd := len(b)
		b = append(b, ev.Name...)
		p.holdLogged(pubsub.Channel, b[:channelEnd], b[channelEnd:])
	}
	if p.lim.notify.Keyevent {
		b = pubsub.AppendKeyevent(b[:0], ev.DB, ev.Name)
		p.holdLogged(pubsub.Channel, b, ev.Key)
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
