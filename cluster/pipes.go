package cluster

import (
	"cmp"
	"fmt"
)

// Sessions reach other shards by pipes that lie in the links between nodes (package node makes them). Here, all that
// one node sends to another in a turn is one message. It arrives, and in order, unless a link with the node closes:
// both sides are told then.
//
//	fPipes = group 4 (0) | data

// pipesUnsentMax is how many unsent bytes a link may have to still take more, since Raft's messages have to wait for
// them.
const pipesUnsentMax = 4 << 20

// PipesRoom returns how much a node takes now.
func (n *Node) PipesRoom(to uint64) int {
	p := n.peers.byNumber[to]
	if p == nil || !p.up() {
		return 0
	}
	return max(pipesUnsentMax-p.link.unsent, 0)
}

// SendPipes sends data to a node. The caller may reuse data, unless the link to the node is not open: it is not sent
// then.
func (n *Node) SendPipes(to uint64, data []byte) (sent bool) {
	p := n.peers.byNumber[to]
	if p == nil || !p.up() {
		return false
	}
	err := p.link.putBulk(fPipes, 4+len(data), func(b []byte) ([]byte, error) {
		return append(append(b, 0, 0, 0, 0), data...), nil
	})
	if err != nil { // appending can't fail
		n.proc.fail(fmt.Errorf("pipes: %w", err))
	}
	return true
}

// NodeOf returns a node of another shard that serves clients and can be reached: the leader if possible. 0: there is
// none. A node behind a congested link is the last choice. Such a node can stay the leader of its shard, because its
// rank depends only on the links within that shard.
func (n *Node) NodeOf(shard uint32) (number uint64) {
	var congested uint64
	for i := range n.meta.Nodes {
		r := &n.meta.Nodes[i]
		if max(r.Shard, homeShard) != shard || r.Number == n.Number {
			continue
		}
		p := n.peers.byNumber[r.Number]
		if p == nil || !n.peers.serves(p) || !n.peers.hears(p) {
			continue
		}
		if n.leadership.isCongested(p) {
			if congested == 0 || p.leads {
				congested = r.Number
			}
			continue
		}
		if p.leads {
			return r.Number
		}
		if number == 0 || (r.Number^n.Number)%7 < (number^n.Number)%7 { // several nodes choose different ones
			number = r.Number
		}
	}
	return cmp.Or(number, congested)
}
