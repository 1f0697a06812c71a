package cluster

import "slices"

// Some entries add no data, and end a wait that affects other clients: the verdict on a long script, the end of a
// blocked call (both Proposal.Unblocks), and the empty entry that expires keys (expiry.go). These entries pass the
// brake, and a full disk stores them in the log's reserve. Otherwise a condition that should stop only writes would
// stop reads too.

// unblockingLevel is the level from which all leaders understand fForwardUnblocking.
const unblockingLevel = 6

// refuses reports whether full disks keep a proposal out of the log.
func (w *writer) refuses(g *group, unblocks bool) bool {
	if !unblocks {
		return w.refusesWrites(g)
	}
	// Other nodes could commit an entry that does not fit here, and this node could then serve no more reads. A node
	// without peers can drop such an entry again (dropDirectEntries), so it may use the last bytes of its reserve.
	return w.isBlocked || w.isExhausted && !g.isDirect
}

// hasUnblockingProposal reports whether a proposal that unblocks waits for this leader to append it.
func (g *group) hasUnblockingProposal() bool {
	return slices.ContainsFunc(g.local, func(p *Proposal) bool { return p.Unblocks && p.sentTerm == 0 }) ||
		slices.ContainsFunc(g.forwarded, func(f forwarded) bool { return f.unblocks })
}

// refuseAll fails the proposals that a leader with a full disk has not appended yet, and cannot take any more.
func (g *group) refuseAll() {
	if !g.isLeader() {
		return
	}
	w := &g.n.writer
	g.failWhere(func(p *Proposal) bool { return p.sentTerm == 0 && w.refuses(g, p.Unblocks) }, ErrNoSpace)
	g.failLarge(func(*largeProposal) bool { return true }, ErrNoSpace)
	g.forwarded = slices.DeleteFunc(g.forwarded, func(f forwarded) bool {
		if !w.refuses(g, f.unblocks) {
			return false
		}
		g.n.outbox.sendRefusal(g, f, refusedNoSpace)
		g.forwardedBytes -= len(f.data)
		return true
	})
}
