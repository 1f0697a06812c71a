package cluster

import (
	"maps"
	"slices"

	"go.etcd.io/raft/v3"
)

// When disks are put back from copies that are older than a node's admission, the cluster does not know that node any
// more. Its key is good, as a member has signed it, but no leader will ever send it anything. So the others tell it
// that it is not on their list. It then sets its files aside, and joins again (quarantine.go).

// aboveLevel is the level from which on a new member's number can be higher than the next one.
const aboveLevel = 3

// unlistedTicks is how long a node must hear that it is not listed, without any leader: a new one is listed sooner.
const unlistedTicks = 5 * pingTicks

// tellUnlisted tells a peer that group 0 does not know it, if this node knows all of that.
func (ls *lossDetector) tellUnlisted(p *peer) {
	if ls.groups.byID(0).isLevel() && ls.meta.byNumber(p.number) == nil && !ls.meta.isRemoved(p.number) {
		p.link.put(fUnlisted, make([]byte, 4))
	}
}

// onUnlisted notes that a peer does not know this node. Only a majority of those that decided in this node's history
// can have gone back to before it: a single one just has an old disk.
func (ls *lossDetector) onUnlisted(p *peer) {
	p.deniedAt = ls.proc.ticks
	g := ls.groups.byID(0)
	voters := g.conf.GetVoters()
	if len(voters) == 0 { // it never got anything
		voters = slices.Collect(maps.Keys(ls.id.Peers))
	}
	deny := 0
	for _, v := range voters {
		if o := ls.peers.byNumber[v]; o != nil && o.deniedAt != 0 && ls.proc.ticks-o.deniedAt <= 2*pingTicks {
			deny++
		}
	}
	switch {
	case g.lead != raft.None || deny <= len(voters)/2:
		ls.unlistedAt = 0
	case ls.unlistedAt == 0:
		ls.unlistedAt = ls.proc.ticks
	case ls.proc.ticks-ls.unlistedAt > unlistedTicks:
		data := ls.groups.byID(ls.groups.dataID())
		ls.store.quarantine(&DivergedError{Group: data.id, Index: data.lastWritten(), Replaced: true})
	}
}

// highestNumber returns the highest number that this node knows any member to have had. No new one may get it: group 0
// may be from before, and a group of data from after that member's admission.
func (ro *roster) highestNumber() (highest uint64) {
	for _, g := range ro.groups.all {
		for _, number := range g.members() {
			highest = max(highest, number)
		}
	}
	for number := range ro.peers.byNumber {
		highest = max(highest, number)
	}
	return highest
}
