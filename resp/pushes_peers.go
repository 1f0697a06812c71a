package resp

import (
	"bytes"

	"github.com/laurocaetano/foxtail/resp/pubsub"
)

// castBufferKept is the size up to which the buffer of a broadcast is reused.
const castBufferKept = 64 << 10

// tellsShards reports whether subscribers at the nodes of other shards get from this node what its shard has logged.
func (p *pushes) tellsShards() bool {
	if !p.layout.places.Shards {
		return false
	}
	_, leads := p.replica.Leader()
	return leads
}

// tellShards sends a message to those subscribers.
func (p *pushes) tellShards(k pubsub.Kind, channel, message []byte) {
	for _, number := range p.peers.others.Nodes() {
		if p.shared.said[number].shard != p.layout.places.Own && p.peers.others.Receives(number, k, channel) {
			p.peers.sendTo(number, pubsub.AppendMessage([]byte{castVersion}, k, channel, message))
		}
	}
}

// tellShardsOfLosses makes the nodes of other shards disconnect the subscribers that have missed a message (P4).
func (p *pushes) tellShardsOfLosses(l *pubsub.Losses) {
	for _, number := range p.peers.others.Nodes() {
		if p.shared.said[number].shard == p.layout.places.Own {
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
	p.peers.cast(p.castBuffer)
	if cap(p.castBuffer) > castBufferKept {
		p.castBuffer = nil
	}
}

// onMessage takes a message that a client of another node has published.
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
