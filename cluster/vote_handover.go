package cluster

import "slices"

// What a node in memory knows ends with its process, and so does its vote: the next process is a new member, which the
// others have to admit. With two voters, as after Demote, they can't: one is no majority. So a node in memory that is
// about to stop, and without which the other voters are no majority, gives its vote up first. The groups' leaders leave
// it out until it has gone (voters), and the next process gets the vote that group 0 wants for it. So nodes can be
// restarted one after the other, whatever the number of voters is.
//
// On disk, a node comes back with its vote, and until then the others don't acknowledge what is on fewer disks.

// yieldTicks is how long a node that stops waits for others that are starting, before it gives its votes up.
const yieldTicks = 20

// mustYield reports whether this node is to give its votes up.
func (r *readiness) mustYield() bool {
	if !r.ending || !r.cfg.InMemory || r.proc.ticks <= r.endingTick+1 {
		return false
	}
	return slices.ContainsFunc(r.groups.all, func(g *group) bool {
		if r.yields && !g.isVoter() { // or else the leader would give the vote back, just as this node ends
			return true
		}
		_, coming, _ := g.otherVoters()
		return g.hasToYield() && (coming == 0 || r.proc.ticks > r.endingTick+yieldTicks)
	})
}

// hasToYield reports whether the group would end with this node, though there is another one that can take it over.
func (g *group) hasToYield() bool {
	if !g.n.cfg.InMemory || !g.isVoter() || !g.isMajorityUp(g.conf.GetVoters()) {
		return false
	}
	able, _, _ := g.otherVoters()
	return able <= len(g.conf.GetVoters())/2 && slices.ContainsFunc(g.members(), func(v uint64) bool {
		p := g.n.peers.byNumber[v]
		return p != nil && p.up() && p.phase < stopping
	})
}

func (r *readiness) isYielding(number uint64) bool {
	p := r.peers.byNumber[number]
	return number == r.id.Number && r.yields || p != nil && p.up() && p.phase == yielding
}

// voters returns the voters that the group should have now. They are those that group 0 wants, unless one of them gives
// its vote up: then they are those that are left, or else another member that has everything.
func (g *group) voters() []uint64 {
	want := g.n.meta.wanted(g.id)
	if !slices.ContainsFunc(want, g.n.readiness.isYielding) {
		return want
	}
	progress := g.rn.Status().Progress
	stays := func(v uint64) bool {
		return !g.n.readiness.isYielding(v) && (v == g.n.Number || g.n.peers.active(v) && g.caughtUp(progress[v]))
	}
	var left []uint64
	for _, v := range want {
		if stays(v) {
			left = append(left, v)
		}
	}
	if i := slices.IndexFunc(g.members(), stays); len(left) == 0 && i >= 0 {
		left = append(left, g.members()[i])
	}
	return left
}
