package sim

import (
	"math/rand/v2"
	"time"
)

// A node is the only voter for just a moment while its cluster grows, so a random copy of its disk hardly ever shows
// that state. Some deep runs therefore copy the disk at that moment, and restore the copy after the cluster has grown.

// soleVoterCopy is the latest disk copy of a node that was the only voter.
type soleVoterCopy struct {
	of *proc
	*copied
}

// copySoleVoter copies the disk of p if p is the only voter of its shard.
func (d *deepRun) copySoleVoter(p *proc) {
	p.look()
	if g := p.of(p.group()); g.Role == "leader" && votersIn(g) == 1 {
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

// keepWitnessesReachable ends all faults. For three seconds, no new fault and no scheduled stall begins, so that a
// restored sole voter hears a running member.
func (f *faults) keepWitnessesReachable() {
	f.w.excuse(witnessesKeptReachable)
	f.endAll()
	for _, p := range f.others() {
		if p.node != nil && p.disk.cut && !p.isInMemory() {
			p.revive() // The scheduled power failure could otherwise stop the only witness.
		}
	}
	f.keepLinksUntil = f.w.now + 3*time.Second
	f.alone = max(f.alone, f.keepLinksUntil)
}
