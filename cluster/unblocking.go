package cluster

import "slices"

// Unblocking entries add no data, but end a wait that affects other clients. They are the entry that decides the
// outcome of a long script, the entry that ends a blocked call (both have Proposal.Unblocks), and the empty entry that
// expires keys (expiry.go). These entries bypass write throttling, and a full disk stores them in the log's reserve.
// Otherwise a condition that should stop only writes would stop reads too.

// unblockingLevel is the first feature level at which all leaders understand fForwardUnblocking, the message that
// forwards a proposal with Proposal.Unblocks set.
const unblockingLevel = 6

// refuses reports whether full disks keep a proposal out of the log.
func (w *writer) refuses(g *group, unblocks bool) bool {
	if !unblocks {
		return w.refusesWrites(g)
	}
	// Other nodes could commit an entry that does not fit here, and this node could then serve no more reads. A node
	// without peers can drop such an entry again (dropDirectEntries), so it may use the last bytes of its reserve.
	return w.isBlocked || w.isExhausted && !g.direct.isOn
}

// hasUnblocking reports whether a local or forwarded proposal with Proposal.Unblocks set is waiting for this
// leader to append it.
func (ps *proposals) hasUnblocking() bool {
	return slices.ContainsFunc(ps.local, func(p *Proposal) bool { return p.Unblocks && p.sentTerm == 0 }) ||
		slices.ContainsFunc(ps.forwarded, func(f forwarded) bool { return f.unblocks })
}

// refuseAll is called when the disk is full. On a leader, it fails the queued proposals with ErrNoSpace, except for
// those that may still use the log's reserved space.
func (ps *proposals) refuseAll() {
	g := ps.g
	if !g.isLeader() {
		return
	}
	w := &g.n.writer
	ps.failWhere(func(p *Proposal) bool { return p.sentTerm == 0 && w.refuses(g, p.Unblocks) }, ErrNoSpace)
	g.fragments.failWhere(func(*largeProposal) bool { return true }, ErrNoSpace)
	ps.forwarded = slices.DeleteFunc(ps.forwarded, func(f forwarded) bool {
		if !w.refuses(g, f.unblocks) {
			return false
		}
		g.n.outbox.sendRefusal(g, f, refusedNoSpace)
		ps.forwardedBytes -= len(f.data)
		return true
	})
}
