package pubsub

import (
	"encoding/binary"
	"errors"
	"maps"
	"slices"

	"github.com/laurocaetano/foxtail/engine/binread"
)

// Nodes send each other the subscriber count of each channel and pattern, in messages called news. A node sends the
// full list when it reaches a peer, and then each change. So every node knows the counts of all nodes without asking.
//
//	news = node 8 | is it all 1 | (kind 1 | subscribers | length of the name | name)*

// change is a topic whose number of subscribers has changed.
type change struct {
	kind Kind
	name string
}

func (h *Hub) note(c change) {
	if n := len(h.changed); n == cap(h.changed) {
		// The small increments of append would cause many garbage collections during one large transaction.
		h.changed = slices.Grow(h.changed, 2*n)
	}
	h.changed = append(h.changed, c)
	h.wake()
}

// newsSize is the size in bytes at which a list of subscription updates is continued in another message.
const newsSize = 256 << 10

// HasNews reports whether a subscription has changed since the last call of News, or News has left work over.
func (h *Hub) HasNews() bool { return len(h.changed) > 0 || h.hasSteps() }

// News encodes subscriber counts for the other nodes and passes each message to send. It normally encodes the counts
// that have changed since the last call. If the argument all is true, it encodes every count, and sends at least one
// message. A very long list continues in the next calls.
func (h *Hub) News(node uint64, all bool, send func(news []byte)) {
	if all {
		h.beginList()
	}
	h.step()
	changed := h.changed
	h.changed = nil

	// A message has the node's number, a flag byte, and then the kind, count and name of each topic. The flag 1 makes
	// the receiver forget the node's earlier counts, so only the first message of a full list has that flag.
	b := binary.LittleEndian.AppendUint64(nil, node)
	head := len(b)
	b = append(b, 0)
	if all {
		b[head] = 1
	}

	for _, c := range changed {
		b = append(b, byte(c.kind))
		b = binary.AppendUvarint(b, uint64(h.Subscribers(c.kind, []byte(c.name))))
		b = binary.AppendUvarint(b, uint64(len(c.name)))
		b = append(b, c.name...)
		if len(b) >= newsSize {
			send(b)
			b = append(b[:head], 0)
		}
	}

	if len(b) > head+1 || b[head] == 1 {
		send(b)
	}
}

// Others knows the subscriptions at the other nodes. The zero value is ready.
type Others struct {
	// OnWork, if it is set, is called when EndTurn has work to do.
	OnWork func()

	nodes  map[uint64]*counts
	budget budget
	found  []*topic // scratch space for the method matching
}

// counts has the topics of a node, with the numbers of their subscribers.
type counts struct {
	topics   [kinds]map[string]*topic
	patterns patternIndex
}

func (c *counts) set(k Kind, name []byte, subscribers int) {
	t := c.topics[k][string(name)]
	if t == nil {
		t = &topic{name: string(name), kind: k}
		c.topics[k][t.name] = t
	}
	t.remote = subscribers
	if subscribers == 0 {
		delete(c.topics[k], t.name)
		c.patterns.remove(t)
	} else if k == Pattern {
		c.patterns.add(t)
	}
}

// NewsOf returns the sender of a subscription update, and whether the update begins a full list of the sender's
// subscriptions.
func NewsOf(news []byte) (node uint64, all bool) {
	if len(news) < 9 {
		return 0, false
	}
	return binary.LittleEndian.Uint64(news), news[8] == 1
}

// Learn applies a subscription update that another node encoded with Hub.News.
func (o *Others) Learn(news []byte) error {
	// The header has 9 bytes: 8 for the node's number, and a flag that marks the start of a full list.
	if len(news) < 9 {
		return errors.New("news of subscriptions: too short")
	}

	node, all := NewsOf(news)
	c := o.nodes[node]
	if c == nil || all {
		c = &counts{}
		for k := range c.topics {
			c.topics[k] = map[string]*topic{}
		}
		if o.nodes == nil {
			o.nodes = map[uint64]*counts{}
		}
		o.nodes[node] = c
	}

	for r := (binread.Reader{Rest: news[9:]}); len(r.Rest) > 0; {
		k := Kind(r.Byte())
		n := r.Uvarint()
		name := r.Bytes()
		if k >= kinds || r.Failed {
			return errors.New("news of subscriptions: not whole")
		}
		c.set(k, name, int(min(n, 1<<32)))
	}
	return nil
}

// Forget drops the recorded subscriptions of a node that has become unreachable.
func (o *Others) Forget(node uint64) { delete(o.nodes, node) }

// Nodes returns the sorted IDs of the other nodes whose subscriptions are known.
func (o *Others) Nodes() []uint64 { return slices.Sorted(maps.Keys(o.nodes)) }

// TopicCount returns the number of topics of kind k at the other nodes, without visiting the topics. A topic counts
// once for each node.
func (o *Others) TopicCount(k Kind) (n int) {
	for _, c := range o.nodes {
		n += len(c.topics[k])
	}
	return n
}

// Subscribers returns the number of clients at other nodes that subscribe to exactly this name, without pattern
// matching.
func (o *Others) Subscribers(k Kind, name []byte) (n int) {
	for _, c := range o.nodes {
		if t := c.topics[k][string(name)]; t != nil {
			n += t.remote
		}
	}
	return n
}

// matching calls f for each topic of a node whose subscribers get the messages to a channel. It returns false if some
// patterns were left out for lack of budget. The node that has those patterns disconnects their subscribers if need be.
func (o *Others) matching(c *counts, k Kind, channel []byte, f func(t *topic)) (complete bool) {
	if t := c.topics[k][string(channel)]; t != nil {
		f(t)
	}
	if k != Channel {
		return true
	}
	o.found, complete = c.patterns.match(o.found[:0], channel, &o.budget)
	for _, t := range o.found {
		f(t)
	}
	clear(o.found)
	// The budget applies to one turn of the event loop. A nonzero budget has been used, and needs a reset.
	if o.budget != (budget{}) && o.OnWork != nil {
		o.OnWork()
	}
	return complete
}

// EndTurn resets the budget for pattern matching at the end of a turn of the event loop.
func (o *Others) EndTurn() { o.budget = budget{} }

// Receives reports whether some client of a node may get a message to the channel.
func (o *Others) Receives(node uint64, k Kind, channel []byte) (receives bool) {
	c := o.nodes[node]
	if c == nil {
		return false
	}
	complete := o.matching(c, k, channel, func(*topic) { receives = true })
	return receives || !complete
}

// AnyReceives reports whether some client of any other node may get a message to the channel.
func (o *Others) AnyReceives(k Kind, channel []byte) bool {
	for node := range o.nodes {
		if o.Receives(node, k, channel) {
			return true
		}
	}
	return false
}

// Receivers returns the number of subscriptions at other nodes that match the channel. If the budget for pattern
// matching runs out, the remaining patterns are not counted.
func (o *Others) Receivers(k Kind, channel []byte) (n int) {
	for _, c := range o.nodes {
		o.matching(c, k, channel, func(t *topic) { n += t.remote })
	}
	return n
}

// Topics adds the names that have subscribers at other nodes to a list of distinct names, which it overwrites. The
// result is sorted if it has at most 262,144 names.
func (o *Others) Topics(k Kind, names []string) []string {
	for _, c := range o.nodes {
		topics := c.topics[k]
		names = slices.DeleteFunc(names, func(name string) bool { return topics[name] != nil })
		names = slices.AppendSeq(slices.Grow(names, len(topics)), maps.Keys(topics))
	}
	return sortUnlessMany(names)
}
