package cluster

// Incarnation returns the random number that identifies this run of the node. The entries that this process proposes
// carry it as Entry.Origin.
func (n *Node) Incarnation() uint64 { return n.proc.incarnation }

// Alive reports whether the process with the given Incarnation is this process, or has sent this node a message within
// the last election timeout. A leader hears from all members, so on a leader, false means that the process is dead,
// partitioned or just starting.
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
