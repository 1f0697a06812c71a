package cluster

import (
	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"
)

// A leader that fails during a change of voters can leave the other nodes with different members, because only some of
// them have heard that the change is committed. The node with the longest log may then be a learner in its own view,
// while the other nodes still need its vote, so no election could succeed. Pre-votes therefore spread the commit of the
// change (invariant I12), as in TiKV's raft-rs.
//
// Only a refused pre-vote has that effect, because a granted pre-vote could end a campaign that has just won.

// attachConfPosition adds the index and the term of this node's membership to an outgoing pre-vote or to the refusal of
// one, in two fields that raft does not use there. If that entry is compacted, the last compacted entry takes its place.
func (e *election) attachConfPosition(m *pb.Message) {
	isRefusal := m.GetType() == pb.MsgPreVoteResp && m.GetReject()
	if m.GetType() != pb.MsgPreVote && !isRefusal {
		return
	}

	g := e.g
	first, _ := g.storage.FirstIndex() // it never fails
	index := max(g.confIndex, first-1)
	if term, err := g.storage.Term(index); err == nil {
		m.Commit, m.RejectHint = &index, &term
	}
}

// commitConfPosition commits the entry that attachConfPosition has named in m, if this node has that entry and no
// leader. The sender has applied the entry, so the entry is committed. Raft takes a commit index only from a leader, so
// the sender counts as the leader for one synthetic heartbeat. That heartbeat also ends a campaign of this node, which
// has counted the votes of former members.
func (e *election) commitConfPosition(m *pb.Message) {
	g := e.g
	if g.lead != raft.None || m.GetCommit() <= g.commit || g.hasUnwrittenEntries() {
		return
	}
	term, err := g.storage.Term(m.GetCommit())
	if err != nil || term != m.GetRejectHint() {
		return
	}

	g.stepOwn(&pb.Message{Type: pb.MsgHeartbeat.Enum(), From: m.From, Term: new(g.term), Commit: m.Commit})
	e.forgetLeader()
}
