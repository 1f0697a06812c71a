package cluster

import "time"

// A proposal is given up only after the group has stood still for HoldMs, or
// after this many times as long.
const holdMaxFactor = 4

// expire gives up proposals that have waited too long.
func (g *group) expire() {
	hold := time.Duration(g.n.cfg.HoldMs)*time.Millisecond + g.n.proc.extraTimeout
	if g.n.writer.awaitsDisks(g) {
		g.progressAt = g.n.proc.now.Mono // no other node would answer sooner
	}
	for len(g.local) > 0 {
		p := g.local[0]
		waited := g.n.proc.now.Mono - p.since
		still := g.n.proc.now.Mono - max(p.since, g.progressAt)
		if still <= hold && waited <= holdMaxFactor*hold {
			break
		}
		g.local[0] = nil
		g.local = g.local[1:]
		if p.sentTerm != 0 {
			p.fail(ErrUncertain)
		} else {
			p.fail(ErrDropped)
		}
	}
	// Large ones wait for each other, however long that takes.
	g.failLarge(func(l *largeProposal) bool { return g.n.proc.now.Mono-max(l.since, g.progressAt) > hold }, ErrDropped)
}

// awaitsDisks reports whether the group has a leader, and stands still only because disks stall that its quorum needs.
// If the quorum continues without this node's disk, clients had better go to another node.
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
