package news

import (
	"slices"
	"time"

	"github.com/laurocaetano/foxtail/resp/internal/input"
	"github.com/laurocaetano/foxtail/resp/internal/pubsub"
	"github.com/laurocaetano/foxtail/resp/turn"
)

// Network carries messages to the other nodes.
type Network interface {
	Broadcast(message []byte)
	// SendTo returns false if the link to the node is down or backlogged.
	SendTo(node uint64, message []byte) bool
}

// Headers are the bytes that begin each kind of message.
type Headers struct{ News, Receipt []byte }

// Sender sends this node's subscriber counts and their changes (the news) to the other nodes, with flow control for
// each node. All exported fields must be set.
type Sender struct {
	Hub      *pubsub.Hub
	Others   *pubsub.Others
	Network  Network
	Headers  Headers
	Patience *input.Patience
	Self     func() uint64 // Self returns the number of this node.
	Wake     func()        // Wake requests a call of Turn.

	peers      []*peer // the nodes of Others, in the order of their numbers
	requests   uint64  // the number of the last request for a receipt
	isTargeted bool    // some news since the last full list went only to the nodes in peers

	mustList  bool // the full list of subscriptions must be sent again
	listLeft  int  // the number of topics that the current full list still lacks, if the value is positive
	listBytes int  // the size of the last full list

	// announcing is the largest number of topics for which MayVisit has warned the other nodes in this event loop
	// iteration. announced is the same number for the previous iteration.
	announcing, announced int

	topicsMax int           // the peak number of topics during the current burst of subscription updates
	bulkAt    time.Duration // when an event loop iteration last handled at least bulkBytes of updates
}

const (
	// bulkBytes is the size of the subscription updates in one event loop iteration from which the other nodes are
	// warned of delays. A step of input.StepArgs names reaches this size, because a name takes at least three bytes.
	bulkBytes = 3 * input.StepArgs

	// queuedBytesMax is the number of bytes by which a peer's queued updates may exceed the size of the full
	// subscription list. Beyond this limit, the queues are discarded and the full list is sent again.
	queuedBytesMax = 64 << 20
)

// Reached schedules sending the full list of this node's subscriptions, because some node may have missed updates.
func (s *Sender) Reached() {
	s.mustList = true
	s.Wake()
}

// MayVisit reports whether a command may now visit the given number of channels or patterns without yielding. For a
// large number, the other nodes must first be warned of the stall. The warning is sent at the end of this event loop
// iteration, so after a false result the caller must ask again in the next iteration.
func (s *Sender) MayVisit(topics int, now time.Duration) bool {
	if topics <= input.ManyArgs {
		return true
	}
	s.Patience.Announce(topics, now)
	s.announcing = max(s.announcing, topics)
	s.Wake()
	return topics <= 2*s.announced // The margin keeps a growing number of topics from delaying the pass forever.
}

// Turn collects the Hub's next subscription updates, and sends each peer as many updates as flow control allows.
func (s *Sender) Turn(now time.Duration) turn.Wake {
	if !s.hasWork() {
		return turn.Idle()
	}

	s.updatePeers()
	hub := s.Hub
	topics := hub.TopicCount(pubsub.Channel) + hub.TopicCount(pubsub.ShardChannel) + hub.TopicCount(pubsub.Pattern)
	bytes := s.collect(topics, now)
	for _, p := range s.peers {
		bytes += s.drain(p, now)
		// If a peer's queue has outgrown the full list of subscriptions, sending that list again is cheaper.
		s.mustList = s.mustList || p.queuedBytes > s.listBytes+queuedBytesMax
	}

	if bytes >= bulkBytes {
		if now-s.bulkAt > receiptTimeout {
			s.topicsMax = 0
		}
		// Announce the peak number of topics, because the tables and the heap stay large while the last topics are
		// removed.
		s.topicsMax = max(s.topicsMax, topics, s.announced)
		s.bulkAt = now
		s.Patience.Announce(s.topicsMax, now)
	}
	s.announced, s.announcing = s.announcing, 0

	if s.hasWork() {
		return turn.Each(now + input.StepPeriod)
	}
	return turn.Idle()
}

func (s *Sender) hasWork() bool {
	return s.mustList || s.Hub.HasNews() || s.announcing+s.announced > 0 ||
		slices.ContainsFunc(s.peers, func(p *peer) bool { return len(p.queue) > 0 })
}

// collect sends or queues the Hub's next subscription updates, and returns their size in bytes.
func (s *Sender) collect(topics int, now time.Duration) (bytes int) {
	all := s.mustList
	if !all && !s.Hub.HasNews() {
		return 0
	}

	node := s.Self()
	if all {
		// The full subscription list replaces all queued updates. Flow control is reset so that the first message is a
		// broadcast, which also reaches the nodes from which this node has not heard yet.
		for _, p := range s.peers {
			*p = peer{node: p.node, confirms: p.confirms}
		}
		s.mustList = false
		s.isTargeted = false
		s.listLeft = topics
		s.listBytes = 0
	}

	s.Hub.News(node, all, func(news []byte) {
		bytes += len(news)
		s.send(slices.Concat(s.Headers.News, news), now)
	})
	// A full list can take several calls. Turn compares the size of the list with the queues of the peers.
	if s.listLeft > 0 {
		s.listLeft -= input.ListStep
		s.listBytes += bytes
	}
	return bytes
}

// Learn records another node's subscription updates in s.Others.
func (s *Sender) Learn(news []byte) error {
	err := s.Others.Learn(news)
	if node, _ := pubsub.NewsOf(news); s.peer(node) == nil {
		s.updatePeers()
	}
	return err
}
