package sim

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/laurocaetano/foxtail/cluster"
)

// A node is the only voter for just a moment while its cluster grows, so a random copy of its disk hardly ever shows
// that state. Some deep runs therefore copy the disk at that moment, and restore the copy after the cluster has grown.

// soleVoterCopy is the latest disk copy of a node that was the only voter, and had learners.
type soleVoterCopy struct {
	of *proc
	*copied
}

// copySoleVoter copies the disk of p if p is the only voter of its shard, and has learners.
func (d *deepRun) copySoleVoter(p *proc) {
	p.look()
	if g := p.of(p.group()); g.Role == "leader" && votersIn(g) == 1 && len(g.Members) > 1 {
		d.soleVoter = soleVoterCopy{p, p.copyDisk()}
	}
}

// restoreSoleVoter restores the copy that copySoleVoter has taken.
func restoreSoleVoter(f *faults, r *rand.Rand) bool {
	d := f.w.deep
	p, c := d.soleVoter.of, d.soleVoter.copied
	if c == nil || p.stats.NodeID != c.nodeID {
		return false
	}
	return f.whenMayLose(p, func() {
		if d.soleVoter.copied == c && c.mayReturn(p) {
			d.soleVoter = soleVoterCopy{}
			f.restartFromCopy(p, c, r)
		}
	})
}

// hasWitness reports whether a running node can reveal to p that its copy from the time as a sole voter is outdated.
// That node is a learner of the copy that votes by now, or a member of the join list that the copy does not know.
func (c *copied) hasWitness(p *proc) bool {
	w := p.w
	return slices.ContainsFunc(w.faults.others(p), func(o *proc) bool {
		hasJoinedSince := w.lists && o.i <= w.size && o.stats.Number > c.number
		votes := func(group uint32) bool { return slices.Contains(w.votersOf(group), o.stats.Number) }
		wasPromoted := c.learners[o.stats.Number] == o.addr && votes(0) && votes(p.group())
		return !o.hasLatentFault() && (hasJoinedSince || wasPromoted)
	})
}

// keepWitnessesReachable ends all faults. For three seconds, no new fault and no scheduled stall begins, so that a
// restored sole voter can hear its peers.
func (f *faults) keepWitnessesReachable() {
	f.w.excuse(witnessesKeptReachable)
	f.endAll()
	f.keepLinksUntil = f.w.now + 3*time.Second
	f.alone = max(f.alone, f.keepLinksUntil)
}

// learnersIn returns the addresses of a group's learners, by member number.
func learnersIn(g *cluster.GroupStatus) map[uint64]cluster.Addr {
	learners := map[uint64]cluster.Addr{}
	for _, m := range g.Members {
		if !m.Voter {
			learners[m.Number] = m.Addr
		}
	}
	return learners
}
