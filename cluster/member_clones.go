package cluster

import "slices"

// A clone is a process that was started from a copy of a member's directory while that member runs. The other nodes
// refuse the second process of a member (duplicateProcess). But a clone that kept trying would take the member's place
// at the next restart of any node, with an outdated log, which breaks I9.
//
//	N6  A member's second process moves its files aside, and joins as a new member, once it has certainly run beside
//	    the first process, and the shard has a leader without it. A process that has caught up with a leader stays.
//
// Without a leader, the second process may be the real member, and have the only copy of some writes.

const (
	// cloneProofMs is how long after the refusal of a member's second process the first one must be heard, to prove that
	// both run. The kernel keeps sending what a crashed process has written, which takes seconds on a slow link.
	cloneProofMs = 10_000

	// refusedProcessesMax bounds the remembered second processes of one member, because a clone may keep restarting.
	refusedProcessesMax = 64
)

// linkOfOtherProcess returns the live incoming connection of another process of the same member, or nil.
func (t *transport) linkOfOtherProcess(number, incarnation uint64) *Link {
	for l := range t.peers.inbound {
		if l.peer.number == number && l.peer.presence.incarnation != incarnation &&
			t.proc.ticks-l.heardTick <= pingTimeoutTicks {
			return l
		}
	}
	return nil
}

// refuseSecondProcess returns the verdict for an authenticated second process of a member (invariant N6).
func (t *transport) refuseSecondProcess(number, incarnation uint64, a *announcement) handshakeResult {
	first := t.linkOfOtherProcess(number, incarnation)
	refusedTick := first.peer.presence.noteRefusal(incarnation, t.proc.ticks)
	haveBothRun := first.heardTick > refusedTick+uint64(cloneProofMs/t.cfg.TickMs)

	g := t.groups.byID(t.groups.dataID())
	if !haveBothRun || g == nil || !slices.Contains(g.members(), number) {
		return duplicateProcess
	}

	// No process dials its own member, so the followers judge a clone of their leader. A leader proves nothing about
	// the log of another epoch.
	isLedWithout := g.isReadyLeader() || g.lead == number
	if !isLedWithout || a.Epochs[g.id] != t.id.Epochs[g.id] {
		return duplicateProcess
	}
	return clonedProcess
}

// onCloned is called when a peer has found that this process is a clone (invariant N6).
func (n *Node) onCloned() {
	if n.readiness.dataCaughtUp || n.hasDeclined() || n.proc.fatal != nil {
		return
	}

	n.cfg.Log.Warn("another process runs as the same member, so this node gives up its identity, and joins as a new " +
		"member")
	g := n.groups.byID(n.groups.dataID())
	n.store.quarantine(&DivergedError{Group: g.id, Index: g.commit, Replaced: true, Last: g.lastWrittenIndex()})
}
