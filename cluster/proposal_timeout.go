package cluster

import "time"

// holdMaxFactor bounds the wait of a proposal. A proposal times out when its group has made no progress for
// Config.HoldMs, or after holdMaxFactor times HoldMs in any case.
const holdMaxFactor = 4

// noteProgress restarts the timeout of the waiting proposals.
func (ps *proposals) noteProgress() { ps.progressAt = ps.g.n.proc.now.Mono }

// expire gives up proposals that have waited too long.
func (ps *proposals) expire() {
	g := ps.g
	hold := time.Duration(g.n.cfg.HoldMs)*time.Millisecond + g.n.proc.extraTimeout
	if g.n.writer.awaitsDisks(g) {
		ps.noteProgress() // no other node would answer sooner
	}
	for len(ps.local) > 0 {
		p := ps.local[0]
		waited := g.n.proc.now.Mono - p.since
		still := g.n.proc.now.Mono - max(p.since, ps.progressAt)
		if still <= hold && waited <= holdMaxFactor*hold {
			break
		}
		ps.local[0] = nil
		ps.local = ps.local[1:]
		// A leader may still commit a proposal that was sent, so only an unsent proposal has certainly failed (I3).
		if p.sentTerm != 0 {
			p.fail(ErrUncertain)
		} else {
			p.fail(ErrDropped)
		}
	}
	// Large proposals queue behind each other for any length of time, so they expire only if the group makes no
	// progress.
	g.fragments.failWhere(func(l *largeProposal) bool { return g.n.proc.now.Mono-max(l.since, ps.progressAt) > hold }, ErrDropped)
}

// awaitsDisks reports whether the group has a leader and a connected quorum, but cannot commit because too many
// voters' disks are stalled. It returns false if a quorum works without this node's disk, because clients should then
// switch to another node.
func (w *writer) awaitsDisks(g *group) bool {
	own := w.isStalled()
	if !own && !w.peers.anyIsStalled || g.lead == 0 {
		return false
	}
	isUp := func(number uint64) bool {
		p := w.peers.byNumber[number]
		return number == g.n.Number || p != nil && p.up()
	}
	works := func(number uint64) bool {
		if number == g.n.Number {
			return !own
		}
		return isUp(number) && w.peers.byNumber[number].disk&diskStalled == 0
	}
	return g.hasQuorumOf(isUp) && !g.hasQuorumOf(works)
}
