package cluster

import (
	"slices"

	pb "go.etcd.io/raft/v3/raftpb"
)

// A leader may confirm a read round with its commit index once it knows that no later leader had committed a write when
// the reads of the round arrived. A later leader needs the votes of a quorum, and a node that has voted never returns
// to an earlier term. So it is enough that every node of some quorum was in the leader's term, or an earlier one, at
// some time after the reads arrived. Raft finds that out with a round of heartbeats.
//
// For a follower's reads, two nodes are known to qualify without heartbeats:
//
//   - the leader, because it still leads when the request arrives, which is after the reads did;
//   - the follower, because it accepts the reply only if its own term is not higher than the leader's.
//
// If these two are a quorum, the leader replies at once, and the read takes one round trip instead of two. That is
// the evidence that a reply of that follower to a heartbeat would give, so the rules are the same as for heartbeats:
//
//   - With three voters, the two are a quorum. With five they are not, and heartbeats go out as usual.
//   - In a joint configuration, they must be a quorum of both the old and the new voters.
//   - A learner counts for nothing. A node whose vote was taken away is a learner in the leader's configuration, and a
//     node that lost its whole log has a new number (I9).
//   - A node that may have lost entries of this term may have lost a later term too. It counts for nothing, nor do its
//     replies to heartbeats, until the leader has begun a new term (L2).
//
// The commit index covers the writes of earlier leaders only once this leader has committed an entry of its own term,
// so requests wait until then (receivedRead). A transfer of leadership needs no rule of its own: the successor, too,
// needs the votes of a quorum. Followers of version 0.4 drop replies of earlier terms as well, because raft does that.

// answer handles a follower's MsgReadIndex at a leader that has applied an entry of its term.
func (r *reads) answer(m *pb.Message) {
	g := r.g
	if !g.isQuorumWith(m.GetFrom()) {
		g.step(m)
		return
	}
	g.out = append(g.out, &pb.Message{
		Type: pb.MsgReadIndexResp.Enum(), From: m.To, To: m.From, Term: new(g.term), Index: new(g.commit),
		Entries: m.GetEntries(),
	})
}

// isQuorumWith reports whether this node and a follower are a quorum.
func (g *group) isQuorumWith(follower uint64) bool {
	if g.mayHaveLostTerm(follower) || g.direct.isOn {
		return false
	}
	areQuorum := func(voters []uint64) bool {
		return countOf(voters, func(v uint64) bool { return v == g.n.Number || v == follower }) > len(voters)/2
	}
	outgoing := g.conf.GetVotersOutgoing()
	return areQuorum(g.conf.GetVoters()) && (len(outgoing) == 0 || areQuorum(outgoing))
}

// mayHaveLostTerm reports whether a peer may have been in a later term than this node's, and have forgotten that.
func (g *group) mayHaveLostTerm(number uint64) bool {
	p := g.n.peers.byNumber[number]
	return p == nil || p.lost[g.id].Term >= g.term
}

// onRequest handles a follower's MsgReadIndex. A new leader queues the request until it has applied an entry of its
// own term.
func (r *reads) onRequest(m *pb.Message) {
	switch {
	case !r.g.isLeader():
		// Raft would send it on under the follower's name, which no node accepts. The follower asks again.
	case !r.g.leaderReady(): // see startRead
		r.early = append(slices.DeleteFunc(r.early, func(e *pb.Message) bool { return e.GetFrom() == m.GetFrom() }), m)
	default:
		r.answer(m)
	}
}

// answerEarly answers the ReadIndex requests that followers sent before this leader had applied an entry of its own
// term. The requests were queued instead of dropped, because followers retry only after a delay.
func (r *reads) answerEarly() {
	g := r.g
	if len(r.early) == 0 || g.isLeader() && !g.leaderReady() {
		return
	}
	for _, m := range r.early {
		if g.isLeader() { // otherwise the followers ask the next leader
			r.answer(m)
		}
	}
	r.early = nil
}
