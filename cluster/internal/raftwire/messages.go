package raftwire

import (
	"slices"

	pb "go.etcd.io/raft/v3/raftpb"
)

// IsValid reports whether m is a Raft message that a correct peer could have sent. from is the node number of the
// sender, and to is the node number of the receiver. The Raft library could panic on an invalid message.
func IsValid(m *pb.Message, from, to uint64) bool {
	hasWrongSender := m.GetFrom() != from && m.GetType() != pb.MsgTransferLeader
	hasNegativeType := m.GetType() < 0 // The library indexes an array by the type.
	bad := m.GetTo() != to || hasWrongSender || hasNegativeType

	switch m.GetType() {
	case pb.MsgProp, pb.MsgSnap, pb.MsgStorageAppend, pb.MsgStorageApply, pb.MsgStorageAppendResp,
		pb.MsgStorageApplyResp, pb.MsgForgetLeader, pb.MsgHup, pb.MsgBeat, pb.MsgUnreachable, pb.MsgSnapStatus,
		pb.MsgCheckQuorum:
		bad = true
	case pb.MsgHeartbeat, pb.MsgHeartbeatResp:
		bad = bad || len(m.GetContext()) != 0 && len(m.GetContext()) != 8
	case pb.MsgReadIndex, pb.MsgReadIndexResp:
		bad = bad || len(m.GetEntries()) != 1
	case pb.MsgApp:
		for i, e := range m.GetEntries() {
			bad = bad || e.GetIndex() != m.GetIndex()+1+uint64(i) || e.GetTerm() == 0
		}
	}

	if m.GetType() != pb.MsgReadIndex && m.GetTerm() == 0 {
		bad = true
	}
	return !bad
}

// Limits bound the append messages that a leader sends to one follower.
type Limits struct {
	AppendBytes      uint64 // the entries in one message, and those that raft hands out to be applied at a time
	InflightMessages int    // the messages that the follower has not acknowledged
}

// Join merges the delayed Raft message old into the newer message m of the same type. It reports whether m now makes
// old unnecessary.
func Join(old, m *pb.Message) bool {
	if m.GetType() == pb.MsgHeartbeat {
		return len(m.GetContext()) > 0 // the reply to m also confirms all earlier reads
	}
	if m.GetType() == pb.MsgAppResp {
		return !m.GetReject() && m.GetTerm() == old.GetTerm() && m.GetIndex() >= old.GetIndex()
	}
	if old.GetTerm() != m.GetTerm() || old.GetIndex()+uint64(len(old.GetEntries())) != m.GetIndex() {
		return false
	}
	m.Index, m.LogTerm, m.Entries = old.Index, old.LogTerm, slices.Concat(old.GetEntries(), m.GetEntries())
	return true
}
