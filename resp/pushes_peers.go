package resp

import (
	"bytes"

	"github.com/laurocaetano/foxtail/resp/pubsub"
)

// castBufferKept is the size up to which the buffer of a broadcast is reused.
const castBufferKept = 64 << 10

// tellsShards reports whether this node is the leader of one of several shards. Such a leader sends other shards the
// pub/sub messages that the relay stream does not carry: key-miss events, and all messages while the cluster has nodes
// of version 0.4.
func (p *pushes) tellsShards() bool {
	if !p.topology.places.Shards {
		return false
	}
	_, leads := p.replica.Leader()
	return leads
}

// tellShards sends a pub/sub message directly to each node of another shard that has a subscriber for the channel.
func (p *pushes) tellShards(k pubsub.Kind, channel, message []byte) {
	for _, number := range p.peers.others.Nodes() {
		if p.shared.said[number].shard != p.topology.places.Own && p.peers.others.Receives(number, k, channel) {
			p.peers.sendTo(number, pubsub.AppendMessage([]byte{castVersion}, k, channel, message))
		}
	}
}

// tellShardsOfLosses makes the nodes of other shards disconnect the subscribers that have missed a message (P4).
func (p *pushes) tellShardsOfLosses(l *pubsub.Losses) {
	for _, number := range p.peers.others.Nodes() {
		if p.shared.said[number].shard == p.topology.places.Own {
			continue
		}
		for _, loss := range p.peers.others.LossesAt(number, l) {
			p.peers.sendTo(number, pubsub.AppendLoss([]byte{castVersion, castOverflow}, loss))
		}
	}
}

// broadcast sends a message to the subscribers on the other nodes.
func (p *pushes) broadcast(it pendingPush, channel, message []byte) {
	b := append(p.castBuffer[:0], castVersion)
	if it.kind == pushOverflow {
		b = append(b, castOverflow)
	}
	p.castBuffer = pubsub.AppendMessage(b, it.topic, channel, message)
	p.relay.publish(p.castBuffer)
	p.trimCastBuffer()
}

// relayLogged appends a message that a log entry has published to the relay stream, which carries this shard's
// messages to the other shards.
func (p *pushes) relayLogged(it *pendingPush, channel, message []byte) {
	p.castBuffer = pubsub.AppendMessage(p.castBuffer[:0], it.topic, channel, message)
	p.relay.shardStream().Add(p.engine().Begun(), it.class(), p.castBuffer)
	p.trimCastBuffer()
}

// endRelayed is called after all buffered messages have been added to the relay stream for other shards. It records
// any dropped messages as a gap in the stream, resets the counters, and schedules the sending.
func (p *pushes) endRelayed() {
	if n := p.pending.relayed; n.lost > 0 {
		p.relay.shardStream().Lose(p.engine().Begun(), n.lostClass, n.lost)
	}
	p.pending.relayed = relayedPushes{}
	p.pending.keptRelayed = relayedPushes{}
	p.relay.bell.Ring()
}

func (p *pushes) trimCastBuffer() {
	if cap(p.castBuffer) > castBufferKept {
		p.castBuffer = nil
	}
}

// onMessage delivers a pub/sub message from another node to the local subscribers. If data reports a lost or oversized
// message instead, the affected subscribers are disconnected.
func (p *pushes) onMessage(data []byte) error {
	encoded, tooLarge := bytes.CutPrefix(data, []byte{castOverflow})
	if pattern, ok := pubsub.DecodeLostPattern(encoded); ok && tooLarge {
		p.pubsub.Disconnect(pubsub.Pattern, pattern)
		return nil
	}
	k, channel, message, err := pubsub.DecodeMessage(encoded)
	switch {
	case err != nil:
		return err
	case tooLarge:
		p.pubsub.Overflow(k, channel)
	default:
		p.pubsub.Deliver(k, channel, message)
	}
	return nil
}
