package cluster

import (
	"cmp"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/tracker"
)

// transferLeadership gives leadership to the most preferred voter, and among equals to the one with the most of
// the log.
func (g *group) transferLeadership() bool {
	return g.transferLeadershipTo(func(uint64) bool { return true })
}

// transferLeadershipTo gives leadership to one of the voters that are ok, and
// reports whether there is one. Raft gives up a transfer after an election timeout.
// The next call then tries another voter, since the first may be about to stop.
func (g *group) transferLeadershipTo(ok func(uint64) bool) bool {
	if to := g.rn.BasicStatus().LeadTransferee; to != raft.None && ok(to) && g.n.peers.active(to) {
		return true // under way
	}
	progress := g.rn.Status().Progress
	var best, match uint64
	for _, v := range g.conf.GetVoters() {
		pr := progress[v]
		if v == g.n.Number || !ok(v) || !g.n.clocks.isRight(v) || pr.State != tracker.StateReplicate ||
			!g.n.peers.active(v) {
			continue
		}
		order := cmp.Or(cmp.Compare(g.n.preference.rank(g, v), g.n.preference.rank(g, best)),
			cmp.Compare(pr.Match, match))
		if best == 0 || best == g.handedTo || v != g.handedTo && order >= 0 {
			best, match = v, pr.Match
		}
	}
	if best == 0 {
		return false
	}
	g.handedTo = best
	g.rn.TransferLeader(best)
	return true
}

// transfer is the transfer of leadership that an operator asked for.
type transfer struct {
	to       uint64      // 0: any other node
	until    uint64      // tick at which it has failed
	done     func(error) // nil: none is under way
	confWait uint64      // tick before which no other change of members is proposed
	handedTo uint64      // the node that transferLeadershipTo tried last
}

// Transfer moves a group's leadership to a node, or to any other voter if nodeID
// is empty. done gets nil once that node leads. Priorities do not undo the transfer for some time (preference.go).
func (n *Node) Transfer(group uint32, nodeID string, done func(error)) {
	g := n.groups.byID(group)
	fail := func(err error) { n.proc.nextTurn(func() { done(err) }) }
	if g == nil || g.removed {
		fail(ErrNotMember)
		return
	}
	if g.transfer.done != nil {
		fail(ErrBusy)
		return
	}
	var to uint64
	if nodeID != "" {
		r := n.meta.byID(nodeID)
		if r == nil || !slices.Contains(g.conf.GetVoters(), r.Number) {
			fail(ErrUnknownNode)
			return
		}
		to = r.Number
	}
	switch {
	case g.lead == raft.None:
		fail(ErrNoLeader)
		return
	case to == g.lead:
		n.preference.noteChoice(g)
		fail(nil)
		return
	case to == 0 && !g.isLeader():
		to = n.Number
	}
	if to == 0 {
		if !g.transferLeadership() {
			fail(ErrNotMoved)
			return
		}
	} else {
		g.rn.TransferLeader(to)
	}
	g.transfer.to, g.transfer.done, g.transfer.until = to, done, n.proc.ticks+2*uint64(n.cfg.ElectionTicks)
}

// transferTick begins a transfer to a preferred leader if one is due, and reports the outcome of an operator's.
func (g *group) transferTick() {
	g.n.preference.tick(g)
	t := &g.transfer
	if t.done == nil {
		return
	}
	there := g.lead != raft.None && (g.lead == t.to || t.to == 0 && g.lead != g.n.Number)
	if !there && g.n.proc.ticks < t.until {
		return
	}
	done := t.done
	t.done = nil
	if there {
		g.n.preference.noteChoice(g)
		done(nil)
	} else {
		done(ErrNotMoved)
	}
}

// Shutdown prepares the end of the process: the node gives leadership away and
// takes no more of it. It serves its clients until it is closed.
func (n *Node) Shutdown() {
	n.proc.stopping = true
	n.groups.transferAllLeadership()
}

// transferAllLeadership gives away the leadership of each group with other voters.
func (rs *replicas) transferAllLeadership() {
	for _, g := range rs.all {
		if !g.isLeader() || g.isSoleVoter() {
			continue
		}
		g.transferLeadership()
	}
}

// LeadershipTransferred reports whether, after Shutdown, this node leads no group
// that another voter could lead. If all stop, the leader of a shard stays until the others have ended, for their
// clients. That of group 0 does not, or the two would wait for each other.
func (n *Node) LeadershipTransferred() bool {
	for _, g := range n.groups.all {
		if g.isLeader() && !g.isSoleVoter() && (g.id != 0 || n.peers.anyStays(g.conf.GetVoters())) {
			return false
		}
	}
	return n.proc.stopping
}

// anyStays reports whether one of some nodes is a peer that is connected and does not stop.
func (ps *peers) anyStays(numbers []uint64) bool {
	return slices.ContainsFunc(numbers, func(number uint64) bool {
		p := ps.byNumber[number]
		return p != nil && p.up() && p.phase < stopping
	})
}
