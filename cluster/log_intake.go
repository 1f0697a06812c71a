package cluster

import pb "go.etcd.io/raft/v3/raftpb"

// logIntake bounds the in-memory log of a follower that receives entries faster than it applies them. While that log is
// full, the follower delays its acknowledgement, so the leader sends at most inflightBytesMax more, plus the
// entries that raft does not count (zerocopy.go). The leader then sees the lag, and treats the follower like one behind
// a slow link (catchup.go).
//
// A node with little memory has no room even for the entries in flight, and drops those that do not fit. Raft tolerates
// any delay or loss of these messages. Dropping alone would make the leader send the same entries many times.
type logIntake struct {
	g *group

	delayedAck *pb.Message
}

// reset forgets the acknowledgement for a log that was replaced.
func (in *logIntake) reset() { in.delayedAck = nil }

// delayAck keeps the outgoing message m and returns true, if m acknowledges entries while the log is full.
func (in *logIntake) delayAck(m *pb.Message) bool {
	isAck := m.GetType() == pb.MsgAppResp && !m.GetReject()
	if !isAck || !in.isFull() {
		return false
	}
	in.delayedAck = m
	return true
}

// sendDelayedAck sends the delayed acknowledgement once the log has room.
func (in *logIntake) sendDelayedAck() {
	if in.delayedAck != nil && !in.isFull() {
		in.g.n.outbox.sendRaft(in.g, in.delayedAck)
		in.delayedAck = nil
	}
}

// mustDrop reports whether the incoming message m is an append of the current term for which the in-memory log has no
// room. That is the case if this follower already delays its acknowledgement, and the log exceeds its budget by more
// than the memory reserved for entries in flight.
func (in *logIntake) mustDrop(m *pb.Message) bool {
	g := in.g
	if in.delayedAck == nil || m.GetType() != pb.MsgApp || m.GetTerm() != g.term {
		return false
	}
	return in.excessBytes() > g.backpressure.memoryBudget().Reserve/inFlightShare
}

func (in *logIntake) isFull() bool { return in.excessBytes() > 0 }

// excessBytes returns the bytes by which an in-memory log exceeds its budget while committed entries wait to be
// applied. Without such entries, only a further commit can shorten the log, and that commit may need this node.
func (in *logIntake) excessBytes() int64 {
	g := in.g
	if !g.n.cfg.InMemory || g.applied >= g.commit {
		return 0
	}

	first, _ := g.storage.FirstIndex() // it never fails
	entries := int64(g.lastWrittenIndex() + 1 - first)
	size := g.n.store.log.Size(g.id) + entries*memEntryOverhead

	// The entries that await compaction have a quarter of the budget (needsCompaction). They are left out, so that
	// every applied entry makes room at once.
	budget := g.catchUp.logBudget()
	return max(size-g.snapshots.logBytes-(budget-budget/4), 0)
}
