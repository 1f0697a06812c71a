package news

import (
	"encoding/binary"
	"slices"

	"github.com/laurocaetano/foxtail/resp/internal/peerrecord"
	"github.com/laurocaetano/foxtail/resp/pubsub"
)

// Versions finds the nodes of version 0.4, which lack the relay protocol. Every later version sends a greeting with its
// node number before each full list. The zero value is ready.
type Versions struct {
	// Older lists the nodes of version 0.4.
	Older []uint64

	greeted []uint64 // the nodes that have sent a greeting, and whose full list has not arrived yet
}

// OnGreeting records that the sender of a greeting is newer than version 0.4. body is the message without its header.
func (v *Versions) OnGreeting(body []byte) error {
	if len(body) < 8 {
		return peerrecord.ErrTruncated
	}
	node := binary.LittleEndian.Uint64(body)
	v.Forget(node)
	v.greeted = append(v.greeted, node)
	return nil
}

// OnNews adds the sender of a subscription update to v.Older if the update begins a full list of subscriptions and the
// sender has not sent a greeting first.
func (v *Versions) OnNews(news []byte) {
	if node, all := pubsub.NewsOf(news); all {
		if !slices.Contains(v.greeted, node) && !slices.Contains(v.Older, node) {
			v.Older = append(v.Older, node)
		}
		v.greeted = without(v.greeted, node)
	}
}

// Forget drops the version of a node, because the node may return with another version.
func (v *Versions) Forget(node uint64) {
	v.greeted = without(v.greeted, node)
	v.Older = without(v.Older, node)
}

func without(nodes []uint64, node uint64) []uint64 {
	return slices.DeleteFunc(nodes, func(n uint64) bool { return n == node })
}
