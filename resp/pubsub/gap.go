package pubsub

import "strings"

// invalidations is the channel of tracking clients. They learn of a gap by an invalidation of all keys.
const invalidations = "__redis__:invalidate"

// eventPrefix begins the channels of all keyspace events.
const eventPrefix = "__key"

// CutOffAfterGap cuts off the subscribers that may have missed a message whose channel is unknown, and returns their
// number. EndTurn disconnects them. If onlyEvents is set, all missed messages were keyspace events.
func (h *Hub) CutOffAfterGap(onlyEvents bool) (n int) {
	for k := range kinds {
		for _, name := range h.Topics(k) {
			if k == Channel && name == invalidations || onlyEvents && !mayGetEvents(k, name) {
				continue
			}
			for _, c := range h.topics[k][name].clients {
				if !c.cut {
					n++
					c.missed = true
					h.cutOff(c)
				}
			}
		}
	}
	return n
}

func mayGetEvents(k Kind, name string) bool {
	if k == Pattern && strings.HasPrefix(eventPrefix, indexedPrefix(name)) {
		return true
	}
	return k != ShardChannel && strings.HasPrefix(name, eventPrefix)
}
