package cluster

// Incarnation returns the number of this process, which its entries carry as their
// Origin.
func (n *Node) Incarnation() uint64 { return n.proc.incarnation }

// Alive reports whether a process is this one, or has sent this node a message within
// the last election timeout. At a leader, which hears from all members, false means
// that the process is dead, cut off or just starting.
func (n *Node) Alive(incarnation uint64) bool {
	if incarnation == n.proc.incarnation {
		return true
	}
	for l := range n.peers.inbound {
		p := l.peer
		if p.incarnation == incarnation && l.state == linkUp {
			return n.proc.ticks-p.heardTick <= uint64(n.cfg.ElectionTicks)
		}
	}
	return false
}
