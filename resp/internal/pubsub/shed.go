package pubsub

import (
	"cmp"
	"math"
	"slices"

	"github.com/laurocaetano/foxtail/resp/internal/input"
)

// A subscriber never misses a message silently. If the node cannot afford to match or to hold a message, the
// subscriber is cut off: it gets no more messages, and is disconnected as soon as no reply is under way.

// shedShare limits a message that has exhausted the pattern-matching budget. After the budget is renewed, that message
// may use 1/shedShare of it.
const shedShare = 1024

// shed returns the patterns that match a channel after the budget for pattern matching has run out. It tries again
// with a small budget, and marks the subscribers of patterns that exceed it for disconnection. The clients with the
// fewest bytes of patterns go first, and no pattern gets more than half of the remaining steps, so that cheap patterns
// survive another client's expensive ones.
func (h *Hub) shed(found []*topic, channel []byte) []*topic {
	type ranked struct {
		*topic
		weight int
	}
	var order []ranked
	load := map[*subscriptions]int{}
	h.patterns.candidates(channel, func(t *topic) bool {
		for _, c := range t.clients {
			load[c] += len(t.name) + patternSteps
		}
		order = append(order, ranked{t, math.MaxInt})
		return true
	})

	for i := range order {
		for _, c := range order[i].clients {
			order[i].weight = min(order[i].weight, load[c])
		}
	}
	slices.SortStableFunc(order, func(a, b ranked) int { return cmp.Compare(a.weight, b.weight) })

	h.budget.renew()
	left := allowance(channel) + h.budget.reserve()/shedShare
	for _, r := range order {
		if !r.indexed {
			continue // its only subscriber was cut off
		}

		// matchWithin subtracts its steps from share, which becomes negative if the match was abandoned.
		share := left / 2
		left -= share
		if matchWithin(readOnly(r.name), channel, &share) {
			found = append(found, r.topic)
		}
		left += max(share, 0)
		if share < 0 {
			h.cutOffAll(r.topic)
		}
	}
	return found
}

// cutOffAll stops deliveries to all subscribers of a topic and marks them for disconnection.
func (h *Hub) cutOffAll(t *topic) {
	h.patterns.remove(t)
	for _, c := range t.clients {
		h.cutOff(c)
	}
}

// cutOff stops deliveries to a client and marks it for disconnection. Patterns without another subscriber are removed
// from the index.
func (h *Hub) cutOff(c *subscriptions) {
	if c.cut {
		return
	}
	c.cut = true
	h.cut = append(h.cut, c)
	for _, name := range someNames(c.indexes[Pattern], input.StepArgs) { // Any others follow after the disconnect.
		if t := h.topics[Pattern][name]; len(t.clients) == 1 {
			h.patterns.remove(t)
		}
	}
	h.wake()
}

// disconnect closes the connections of the clients that cutOff has marked.
func (h *Hub) disconnect() {
	for _, c := range h.cut {
		if c.missed && c.client.Missed != nil {
			c.client.Missed()
		} else {
			c.to.Overflow()
		}
	}
	h.cut = nil
}

// EndTurn runs at the end of a turn of the event loop. It disconnects the clients that have missed a message, and
// resets the budget for pattern matching.
//
// REQUIRES: no connection is in the middle of a reply.
func (h *Hub) EndTurn() {
	h.disconnect()
	h.budget = budget{}
}

// Disconnect disconnects the clients that subscribe to exactly this name, without pattern matching.
//
// REQUIRES: no connection is in the middle of a reply.
func (h *Hub) Disconnect(k Kind, name string) {
	if t := h.topics[k][name]; t != nil {
		h.cutOffAll(t)
	}
	h.disconnect()
}

// Loss names a topic whose subscribers have missed a message.
type Loss struct {
	Kind Kind
	Name string

	// unmatched is set, instead of a name, if the budget ran out while the patterns of other nodes were matched. Any
	// of those patterns may then have missed the message.
	unmatched bool
}

// Losses is the set of channels and patterns whose subscribers have missed a message, in insertion order. Its size is
// bounded by the subscriptions, however many messages are dropped. The zero value is ready.
type Losses struct {
	list []Loss
	set  map[Loss]bool
}

func (l *Losses) add(loss Loss) {
	if l.set[loss] {
		return
	}
	if l.set == nil {
		l.set = map[Loss]bool{}
	}
	l.set[loss] = true
	l.list = append(l.list, loss)
}

// Len returns the number of losses.
func (l *Losses) Len() int { return len(l.list) }

// Truncate forgets all but the first n losses.
func (l *Losses) Truncate(n int) {
	for _, loss := range l.list[n:] {
		delete(l.set, loss)
	}
	l.list = l.list[:n]
}

// Lose records that a message to the channel was dropped, by adding the matching local channel and patterns to l.
func (h *Hub) Lose(l *Losses, k Kind, channel []byte) {
	h.matching(k, channel, func(t *topic) { l.add(Loss{Kind: t.kind, Name: t.name}) })
}

// DisconnectLosers disconnects the subscribers that have missed a message.
//
// REQUIRES: no connection is in the middle of a reply.
func (h *Hub) DisconnectLosers(l *Losses) {
	for _, loss := range l.list {
		if !loss.unmatched {
			h.Disconnect(loss.Kind, loss.Name)
		}
	}
}

// Lose records that a message to the channel was dropped, by adding the matching channel and patterns of other nodes
// to l.
func (o *Others) Lose(l *Losses, k Kind, channel []byte) {
	for _, node := range o.Nodes() {
		if !o.matching(o.nodes[node], k, channel, func(t *topic) { l.add(Loss{Kind: t.kind, Name: t.name}) }) {
			l.add(Loss{unmatched: true})
		}
	}
}

// LossesAt returns the topics of a node whose subscribers must be disconnected.
func (o *Others) LossesAt(node uint64, l *Losses) (losses []Loss) {
	c := o.nodes[node]
	for _, loss := range l.list {
		switch {
		case loss.unmatched:
			for _, name := range sortedNames(c.topics[Pattern]) {
				losses = append(losses, Loss{Kind: Pattern, Name: name})
			}
		case c.topics[loss.Kind][loss.Name] != nil:
			losses = append(losses, loss)
		}
	}
	return losses
}
