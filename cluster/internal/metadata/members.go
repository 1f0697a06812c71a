package metadata

import (
	"crypto/ed25519"
	"fmt"
	"slices"
)

// init creates the metadata of a new cluster, and returns the founder's Raft ID, which is always 1. Repeating the
// operation changes nothing.
func (m *State) init(op Op) (uint64, error) {
	if m.ClusterID != "" {
		return 1, nil
	}
	if op.Groups == 0 || op.Groups > Slots || op.MaxVoters < 1 {
		return 0, fmt.Errorf("%w: %d groups, %d voters", ErrRefused, op.Groups, op.MaxVoters)
	}

	m.ClusterID = op.ClusterID
	m.MaxVoters = op.MaxVoters
	m.Known = FirstLevel
	m.NextNumber = 2
	m.Nodes = []NodeRecord{{Number: 1, ID: op.NodeID, Addr: op.Addr, Key: op.Key, Level: op.Level, Site: op.Site}}

	// Group 0 holds the metadata, and the out-of-range value Slots says that it has no hash slots. The data groups
	// divide the slots evenly.
	m.Groups = []GroupRecord{{ID: Group, FirstSlot: Slots, LastSlot: Slots, Voters: []uint64{1}}}
	for i := range int(op.Groups) {
		first, end := i*Slots/int(op.Groups), (i+1)*Slots/int(op.Groups)
		record := GroupRecord{ID: uint32(i + 1), FirstSlot: first, LastSlot: end - 1, Voters: []uint64{1}}
		m.Groups = append(m.Groups, record)
	}
	return 1, nil
}

// admit adds a node to the cluster metadata, unless it is already a member, and returns its Raft ID. A new node with
// the name or address of an existing member replaces that member (invariant N2). The old member keeps its votes until
// the new node has caught up, and each group then swaps the two in one step.
//
// The request of a node that was killed during startup can be applied late. Such a request must not replace the node's
// next process, which may have been admitted first. So each request names the member that it expects to replace.
func (m *State) admit(op Op) (uint64, error) {
	if m.FormerNumber(op.NodeID) != 0 {
		return 0, fmt.Errorf("%w: the node was removed from the cluster", ErrRefused)
	}
	hasStatedLevel := op.Level != 0
	if hasStatedLevel && op.Level < m.Known { // m.Known is the feature level that all members support.
		return 0, fmt.Errorf("%w: %w", ErrRefused, ErrNewerLevel)
	}

	if r := m.ByID(op.NodeID); r != nil {
		m.updateRecord(r, op)
		return r.Number, nil
	}

	if err := m.CheckWithinWantedSize(op.Name); err != nil {
		return 0, err
	}
	replaced := m.MemberReplacedBy(op.Name, op.Addr)
	if m.Level >= replacesLevel && replaced != op.Replaces {
		return 0, fmt.Errorf("%w: another node was admitted at %s in the meantime", ErrRefused, op.Addr.Bus())
	}
	if err := m.checkSiteOfSuccessor(replaced, op); err != nil {
		return 0, err
	}
	if err := m.admitToShard(op); err != nil {
		return 0, err
	}

	// op.Above is the highest Raft ID that the proposer has seen in use, which restored metadata may lack.
	number := max(m.NextNumber, op.Above+1)
	m.NextNumber = number + 1
	// A shard counts as lost when its members have reported that they have no data (Empty, see shard_lost.go). Only
	// reports since the latest admission count, so the earlier reports are dropped.
	for i := range m.Groups {
		m.Groups[i].Empty = nil
	}

	nonVoter, site := op.NonVoter, op.Site
	if r := m.ByNumber(replaced); r != nil {
		nonVoter = nonVoter || r.NonVoter
		if !IsKey(op.Key) { // An operator's request does not know the site, and the votes must not move (invariant S2).
			site = r.Site
		}
		for i := range m.Groups {
			if j := slices.Index(m.Groups[i].Voters, r.Number); j >= 0 {
				m.Groups[i].Voters[j] = number
			}
		}
		m.beginLeaving(r.Number, true) // The old member is marked as replaced.
	}
	// The node may also take the place of a member whose removal has begun already.
	if r := m.LeavingRecordOf(op.ReplacesLeaving); r != nil {
		r.IsReplaced = true
	}

	m.Nodes = append(m.Nodes, NodeRecord{
		Number: number, ID: op.NodeID, Addr: op.Addr, NonVoter: nonVoter, Key: op.Key, Level: op.Level, Shard: op.Shard,
		Zone: op.Zone, Site: site, Name: op.Name,
	})
	m.fillWantedVoters()
	return number, nil
}

// changeMember applies an operation that concerns an existing member, and returns the member's Raft ID. The kind "addr"
// updates the member's attributes, "found" lets the member bootstrap its shard, "empty" reports that the member has no
// data, "filling" withdraws that report, and "voter" promotes or demotes the member.
func (m *State) changeMember(op Op) (uint64, error) {
	r := m.ByID(op.NodeID)
	isReport := op.Kind == "empty" || op.Kind == "filling"
	if r == nil && isReport && m.Level >= WithdrawalLevel {
		r = m.MemberOrLeaving(m.FormerNumber(op.NodeID)) // A shard waits for its leaving members too.
	}
	if r == nil {
		return 0, ErrUnknownNode
	}

	number := r.Number
	switch {
	case op.Kind == "addr":
		m.updateRecord(r, op)
		m.applyNameAndSize(r, op)
	case op.Kind == "found":
		return number, m.setShardFounder(r)
	case op.Kind == "empty":
		return number, m.noteEmptyReplica(r, op)
	case op.Kind == "filling":
		m.forgetEmptyReplica(r)
	case op.Kind == "voter" && !op.NonVoter:
		return number, m.promote(r)
	case m.IsLastVoter(number) && (op.Kind != "remove" || !m.mayEndShard(r)):
		return 0, fmt.Errorf("%w: the node is the last voter", ErrRefused)
	case op.Kind == "voter":
		r.NonVoter = true
		m.removeWantedVotes(number)
		m.fillWantedVoters()
	default:
		// The operation is "remove". A bootstrapped shard ends with its last voter.
		m.removeWantedVotes(number)
		m.beginLeaving(number, false) // No new node replaces the member.
		hasEnded := func(g GroupRecord) bool { return g.Shard && len(g.Voters) == 0 && g.Founder != 0 }
		m.Groups = slices.DeleteFunc(m.Groups, hasEnded)
		m.fillWantedVoters()
	}
	return number, nil
}

// promote lifts the demotion of member r, and makes r a desired voter wherever r is no standby (invariant S1).
func (m *State) promote(r *NodeRecord) error {
	if !r.NonVoter && m.IsStandby(max(r.Shard, FirstShard), r.Number) {
		return fmt.Errorf("%w: the node is a standby: RAFT SWITCHOVER %s moves all votes to its site",
			ErrRefused, r.Site)
	}

	r.NonVoter = false
	for i := range m.Groups {
		if g := &m.Groups[i]; slices.Contains(m.eligible(g), r) && !slices.Contains(g.Voters, r.Number) {
			g.Voters = append(g.Voters, r.Number)
			slices.Sort(g.Voters)
		}
	}
	m.fillWantedVoters() // Another node may get a vote now too, so that the number stays odd.
	return nil
}

// updateRecord copies the attributes that a member has reported into its record. A public key never changes once it is
// set.
func (m *State) updateRecord(r *NodeRecord, op Op) {
	changesZone := r.Zone != op.Zone
	r.Addr = op.Addr
	r.Level = op.Level
	r.Memory = op.Memory
	r.Zone = op.Zone
	if IsKey(op.Key) { // An operator's request has no key, and does not know the site.
		m.updateSite(r, op.Site, !IsKey(r.Key))
	}
	if !IsKey(r.Key) && IsKey(op.Key) {
		r.Key = op.Key
	}

	if changesZone && m.Level >= ZoneVotesLevel {
		m.fillWantedVoters()
	}
}

// IsKey reports whether b is a public key. A member that an operator has admitted has a placeholder at first.
func IsKey(b []byte) bool { return len(b) == ed25519.PublicKeySize }
