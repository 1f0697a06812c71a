package metadata

import "slices"

// LeavingLevel is the first feature level at which the cluster metadata keeps the records of leaving members. Below
// that level a record is deleted at once.
const LeavingLevel = 7

// LeavingRecord is a former member that some group may still list. It holds no name, address or desired vote against
// the current members.
type LeavingRecord struct {
	NodeRecord
	IsReplaced bool `json:"replaced,omitempty"` // an empty node has taken the member's name or address
}

// beginLeaving ends the membership of the node with the given number. The node's record moves to m.Leaving, because a
// group may still need its vote. Below LeavingLevel, the record is deleted at once. isReplaced says that a new node has
// taken the member's name or address.
func (m *State) beginLeaving(number uint64, isReplaced bool) {
	r := *m.ByNumber(number)
	m.Nodes = slices.DeleteFunc(m.Nodes, func(o NodeRecord) bool { return o.Number == number })
	m.Leaving = append(m.Leaving, LeavingRecord{r, isReplaced})
	m.noteFormerName(&r)
	if m.Level < LeavingLevel {
		m.endLeaving(r.ID)
	}
}

// endLeaving deletes the record of a leaving member, if there is one. The node is then removed for good.
//
// The lists of removed nodes are never shortened, because a node may return with its old disk at any time, and must
// then be refused. They grow by about 50 bytes per removal, and no request of a client searches them.
func (m *State) endLeaving(nodeID string) {
	if i := slices.IndexFunc(m.Leaving, func(r LeavingRecord) bool { return r.ID == nodeID }); i >= 0 {
		m.Removed = append(m.Removed, m.Leaving[i].Number)
		m.RemovedIDs = append(m.RemovedIDs, nodeID)
		m.Leaving = slices.Delete(m.Leaving, i, i+1)
	}
}

// LeavingRecordOf returns the record of a leaving member, or nil.
func (m *State) LeavingRecordOf(number uint64) *LeavingRecord {
	for i := range m.Leaving {
		if m.Leaving[i].Number == number {
			return &m.Leaving[i]
		}
	}
	return nil
}

// MemberOrLeaving returns the record of a member or of a leaving member, or nil.
func (m *State) MemberOrLeaving(number uint64) *NodeRecord {
	if r := m.LeavingRecordOf(number); r != nil {
		return &r.NodeRecord
	}
	return m.ByNumber(number)
}

// PossibleVoters returns the records of the members, and of the leaving members that no other node has replaced.
func (m *State) PossibleVoters() []NodeRecord {
	list := slices.Clone(m.Nodes)
	for _, r := range m.Leaving {
		if !r.IsReplaced {
			list = append(list, r.NodeRecord)
		}
	}
	return list
}

// FormerNumber returns the number of a node that is leaving or was removed, or 0 for any other node.
func (m *State) FormerNumber(nodeID string) uint64 {
	if i := slices.Index(m.RemovedIDs, nodeID); i >= 0 {
		return m.Removed[i]
	}
	if i := slices.IndexFunc(m.Leaving, func(r LeavingRecord) bool { return r.ID == nodeID }); i >= 0 {
		return m.Leaving[i].Number
	}
	return 0
}

// IsRemoved reports whether a Raft ID belongs to a member that has left for good.
func (m *State) IsRemoved(number uint64) bool { return slices.Contains(m.Removed, number) }

// IsFormer reports whether a Raft ID belongs to no member and never will again. Either the member is leaving or was
// removed, or the ID is below NextNumber and has no record, because the metadata was restored from an older copy.
func (m *State) IsFormer(number uint64) bool {
	return m.IsRemoved(number) || number < m.NextNumber && m.ByNumber(number) == nil
}

// HasFinishedLeaving reports whether a Raft ID belongs to a former member that no longer has a record as a leaving
// member.
func (m *State) HasFinishedLeaving(number uint64) bool {
	return m.IsFormer(number) && m.LeavingRecordOf(number) == nil
}

// IsDismissed reports whether an operator has demoted a member, or has removed a member that is still leaving.
func (m *State) IsDismissed(number uint64) bool {
	if r := m.LeavingRecordOf(number); r != nil {
		return !r.IsReplaced
	}
	r := m.ByNumber(number)
	return r != nil && r.NonVoter
}
