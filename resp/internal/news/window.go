package news

import (
	"encoding/binary"
	"slices"
	"time"

	"github.com/laurocaetano/foxtail/engine/binread"
	"github.com/laurocaetano/foxtail/resp/internal/peerrecord"
)

// A request for a receipt follows each window of news. A link keeps the order of its messages, so the receipt proves
// that the window has left all buffers.
//
//	request or receipt = kind 1 | sender 8 | number of the request 8
const (
	kindRequest = iota
	kindReceipt
)

const (
	// windowBytes is the size of the subscription updates after which the sender waits for a peer's acknowledgement.
	windowBytes = 256 << 10
	// receiptTimeout is the time after which a request or its receipt counts as lost.
	receiptTimeout = 5 * time.Second
	// windowPeriod is the time between two windows for a peer that has never sent a receipt.
	windowPeriod = 100 * time.Millisecond
)

// peer is the state of flow control towards one node.
type peer struct {
	node        uint64
	queue       [][]byte // the unsent messages, whose bytes all peers share
	queuedBytes int
	sentBytes   int // the bytes sent since the last request for a receipt

	awaited     uint64 // the number of the request that has no receipt yet, or 0
	requestedAt time.Duration
	confirms    bool // the node has sent a receipt before
}

// isOpen reports whether the window of the peer has room for another message.
func (p *peer) isOpen(now time.Duration) bool {
	if p.awaited == 0 {
		return true
	}

	waited := now - p.requestedAt
	isReceiptLost := waited >= receiptTimeout
	isNextWindowDue := !p.confirms && waited >= windowPeriod
	return isReceiptLost || isNextWindowDue
}

func (s *Sender) peer(node uint64) *peer {
	if i := slices.IndexFunc(s.peers, func(p *peer) bool { return p.node == node }); i >= 0 {
		return s.peers[i]
	}
	return nil
}

// updatePeers adds the nodes that have appeared, and drops the queues of the nodes that were lost.
func (s *Sender) updatePeers() {
	var peers []*peer
	for _, node := range s.Others.Nodes() {
		p := s.peer(node)
		if p == nil {
			p = (&peer{node: node})
			if s.isTargeted {
				s.Reached() // The new peer has received only the broadcasts.
			}
		}
		peers = append(peers, p)
	}
	s.peers = peers
}

// send broadcasts a message if all peers are ready for it, and otherwise queues the message for each peer.
func (s *Sender) send(message []byte, now time.Duration) {
	// A message must not overtake queued news, because the older count of a topic would then replace the newer count.
	if slices.ContainsFunc(s.peers, func(p *peer) bool { return len(p.queue) > 0 || !p.isOpen(now) }) {
		s.isTargeted = true
		for _, p := range s.peers {
			p.queue = append(p.queue, message)
			p.queuedBytes += len(message)
		}
		return
	}
	s.Network.Broadcast(message)
	for _, p := range s.peers {
		s.noteSent(p, len(message), now)
	}
}

// drain sends queued messages while the window and the link have room, and returns their size in bytes.
func (s *Sender) drain(p *peer, now time.Duration) (bytes int) {
	for len(p.queue) > 0 && p.isOpen(now) && s.Network.SendTo(p.node, p.queue[0]) {
		size := len(p.queue[0])
		p.queue[0] = nil
		p.queue = p.queue[1:]
		p.queuedBytes -= size
		bytes += size
		s.noteSent(p, size, now)
	}
	return bytes
}

// noteSent counts the bytes sent to p, and requests an acknowledgement if the flow control window is full.
func (s *Sender) noteSent(p *peer, bytes int, now time.Duration) {
	p.sentBytes += bytes
	if p.sentBytes >= windowBytes {
		s.requests++
		p.sentBytes = 0
		p.awaited = s.requests
		p.requestedAt = now
		s.signal(p.node, kindRequest, s.requests)
	}
}

func (s *Sender) signal(node uint64, kind byte, number uint64) {
	b := binary.LittleEndian.AppendUint64(append(slices.Clone(s.Headers.Receipt), kind), s.Self())
	s.Network.SendTo(node, binary.LittleEndian.AppendUint64(b, number)) // receiptTimeout covers a failure.
}

// OnReceipt handles a receipt, or a request for a receipt, without its header.
func (s *Sender) OnReceipt(body []byte) error {
	r := binread.Reader{Rest: body}
	kind := r.Byte()
	node := r.Uint64()
	number := r.Uint64()
	switch p := s.peer(node); {
	case r.Failed:
		return peerrecord.ErrTruncated
	case kind == kindRequest:
		s.signal(node, kindReceipt, number)
	case kind == kindReceipt && p != nil:
		p.confirms = true
		if number == p.awaited {
			p.awaited = 0
			s.Wake()
		}
	}
	return nil
}
