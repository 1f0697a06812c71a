package cluster

import "slices"

// awaitsOthers reports whether this proposal's second fragment must wait for the large batches of other nodes. Every
// replica holds all incomplete batches in memory, so under a memory limit, batches that do not fit together pass
// through the log one at a time. The log orders them by their first fragments, and a replica allocates a batch's
// memory only at its second fragment.
//
// The wait ends when fragments stop arriving, and long before the waiting batch would time out (invariant P3). So a
// dead or slow node only delays the large writes of the others.
func (l *largeProposal) awaitsOthers() bool {
	g := l.g
	cfg := &l.g.n.cfg
	now := l.g.n.proc.now.Mono
	if l.cut != cfg.PartBytes {
		return false
	}
	spare := g.backpressure.memoryBudget()
	if spare.Unlimited || int64(len(l.Data)*(len(g.members())-1)) <= (spare.Reserve+spare.Free)/4 {
		return false
	}
	own := slices.IndexFunc(g.unfinished, func(u partialBatch) bool { return u.isOwn && u.first == l.first })
	if own < 0 { // The first fragment has not been applied yet.
		return slices.ContainsFunc(g.proposals.local, func(p *Proposal) bool { return p.seq == l.first })
	}
	isWithin := func(i int, ms int64) bool { return (now - g.unfinished[i].appliedAt).Milliseconds() < ms }
	for i, u := range g.unfinished {
		if isAhead := i < own || len(u.data) > cfg.PartBytes; isAhead && isWithin(i, cfg.PartsWaitMs/8) {
			return isWithin(own, cfg.PartsWaitMs/8) && isWithin(len(g.unfinished)-1, int64(cfg.HoldMs/2))
		}
	}
	return false
}
