package metadata

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/laurocaetano/foxtail/cluster/nodestatus"
)

// SitesLevel is the first feature level with Op.Site, the kind "switchover", and a survivor in the kind "epoch".
const SitesLevel = 16

// ErrNoSites refuses an operation on sites below SitesLevel.
var ErrNoSites = fmt.Errorf("%w: sites need feature level %d: upgrade all members, and remove feature-level-max",
	ErrRefused, SitesLevel)

// Site identifies a site in records and operations. The main site is the empty value, so the log of a cluster without
// sites never mentions one.
type Site string

// MainSite is the site of a node whose configuration names none.
const MainSite Site = ""

// SiteNamed returns the site with the given name. An empty name means the main site.
func SiteNamed(name string) Site {
	if name == nodestatus.MainSite {
		return MainSite
	}
	return Site(name)
}

// String returns the name of the site.
func (s Site) String() string { return cmp.Or(string(s), nodestatus.MainSite) }

// HasSites reports whether any member, or leaving member, is outside the main site.
func (m *State) HasSites() bool {
	return slices.ContainsFunc(m.Nodes, func(r NodeRecord) bool { return r.Site != MainSite }) ||
		slices.ContainsFunc(m.Leaving, func(r LeavingRecord) bool { return r.Site != MainSite })
}

// IsInSite reports whether a member, or a leaving member, belongs to the site.
func (m *State) IsInSite(number uint64, site Site) bool {
	r := m.MemberOrLeaving(number)
	return r != nil && r.Site == site
}

// ActiveSite returns the site that has most of a group's desired voters. Those voters are in several sites only after
// an operator has changed the site of a node. A shard without voters begins at the site of the metadata group.
func (m *State) ActiveSite(group uint32) (active Site) {
	if !m.HasSites() {
		return MainSite
	}
	voters := m.WantedVoters(group)
	if len(voters) == 0 {
		voters = m.WantedVoters(Group)
	}

	most := 0
	for _, r := range m.Nodes {
		votes := 0
		for _, voter := range voters {
			if m.IsInSite(voter, r.Site) {
				votes++
			}
		}
		if votes > most {
			active, most = r.Site, votes
		}
	}
	return active
}

// IsStandby reports whether a member, or a leaving member, is outside the active site of a group.
func (m *State) IsStandby(group uint32, number uint64) bool {
	r := m.MemberOrLeaving(number)
	return r != nil && r.Site != m.ActiveSite(group)
}

// IsIdleStandby reports whether a member is a standby of a group, and no desired voter. A standby is a desired voter
// only after an operator has changed its site.
func (m *State) IsIdleStandby(group uint32, number uint64) bool {
	return m.IsStandby(group, number) && !slices.Contains(m.WantedVoters(group), number)
}

// IdleStandbys returns the members of a group for which IsIdleStandby holds.
func (m *State) IdleStandbys(group uint32) (standbys []NodeRecord) {
	for _, r := range m.Nodes {
		if m.AssignsTo(group, &r) && m.IsIdleStandby(group, r.Number) {
			standbys = append(standbys, r)
		}
	}
	return standbys
}

// HasMemberAt reports whether a group has a member at the site.
func (m *State) HasMemberAt(group uint32, site Site) bool {
	return slices.ContainsFunc(m.Nodes, func(r NodeRecord) bool { return r.Site == site && m.AssignsTo(group, &r) })
}

// eligibleIn returns the members of group g at a site that no operator has demoted.
func (m *State) eligibleIn(g *GroupRecord, site Site) (eligible []*NodeRecord) {
	for i := range m.Nodes {
		if r := &m.Nodes[i]; !r.NonVoter && g.Includes(r) && r.Site == site {
			eligible = append(eligible, r)
		}
	}
	return eligible
}

// eligible returns the members that may be desired voters of group g (invariant S1). A desired voter stays eligible
// when its site changes, or else the metadata group would lose voters while an operator renames the active site.
func (m *State) eligible(g *GroupRecord) (eligible []*NodeRecord) {
	active := m.ActiveSite(g.ID)
	for i := range m.Nodes {
		r := &m.Nodes[i]
		if !r.NonVoter && g.Includes(r) && (r.Site == active || slices.Contains(g.Voters, r.Number)) {
			eligible = append(eligible, r)
		}
	}
	return eligible
}

// switchOver makes a site the active site of all groups. If the site lacks a shard, nothing changes.
func (m *State) switchOver(site Site) error {
	if !m.hasSite(site) {
		return fmt.Errorf("%w: no member has the site %s: foxtail status shows the sites", ErrRefused, site)
	}
	for i := range m.Groups {
		if g := &m.Groups[i]; len(m.eligibleIn(g, site)) == 0 {
			shard := max(g.ID, FirstShard) // Operators know the metadata group as a part of the first shard.
			return fmt.Errorf("%w: the site %s has no member of shard %d that may vote: add a node, "+
				"or lift a demotion with RAFT SERVER PROMOTE", ErrRefused, site, shard)
		}
	}

	// Each group needs only one desired voter at the site, because fillWantedVoters then adds the others.
	for i := range m.Groups {
		g := &m.Groups[i]
		firstVoter := m.eligibleIn(g, site)[0]
		m.moveVotes(g, firstVoter)
	}
	m.fillWantedVoters()
	return nil
}

// PlanSwitchover returns the groups as a switchover to the site would leave them, or the refusal of that switchover.
func (m *State) PlanSwitchover(site Site) ([]GroupRecord, error) {
	if m.Level < SitesLevel {
		return nil, ErrNoSites
	}
	plan := *m
	plan.Groups = slices.Clone(m.Groups)
	for i := range plan.Groups {
		plan.Groups[i].Voters = slices.Clone(plan.Groups[i].Voters)
	}
	err := plan.switchOver(site)
	return plan.Groups, err
}

// moveVotes keeps only those desired voters of g that are at the site of r. If there is none, r becomes the first.
func (m *State) moveVotes(g *GroupRecord, r *NodeRecord) {
	g.Voters = slices.DeleteFunc(g.Voters, func(voter uint64) bool { return !m.IsInSite(voter, r.Site) })
	if len(g.Voters) == 0 {
		g.Voters = []uint64{r.Number}
	}
}

// followSurvivor moves a shard that was recovered apart from the metadata to the site of its survivor (invariant S2).
func (m *State) followSurvivor(g *GroupRecord, nodeID string) {
	if r := m.ByID(nodeID); r != nil && m.IsStandby(g.ID, r.Number) {
		r.NonVoter = false
		m.moveVotes(g, r)
		m.fillWantedVoters()
	}
}

// updateSite records the site that a member has reported. The member keeps its votes, so that an operator can rename a
// site. The exception is the first report of a member that an operator has admitted, because its votes were assigned
// while its site was unknown.
func (m *State) updateSite(r *NodeRecord, site Site, isFirstReport bool) {
	if r.Site == site {
		return
	}
	if isFirstReport && !m.IsLastVoter(r.Number) {
		m.removeWantedVotes(r.Number)
	}
	r.Site = site
	m.fillWantedVoters()
}

// checkSiteOfSuccessor refuses a new node that would inherit the vote of the replaced member, and take that vote to a
// standby site. A site that is new, or has votes, is accepted, because that is how in-memory nodes rename their site.
func (m *State) checkSiteOfSuccessor(replaced uint64, op Op) error {
	voters := m.WantedVoters(max(op.Shard, FirstShard))
	if !IsKey(op.Key) || !slices.Contains(voters, replaced) || !m.hasSite(op.Site) {
		return nil
	}
	isInNewSite := func(voter uint64) bool { return m.IsInSite(voter, op.Site) }
	if slices.ContainsFunc(m.Groups, func(g GroupRecord) bool { return slices.ContainsFunc(g.Voters, isInNewSite) }) {
		return nil
	}
	return fmt.Errorf("%w: this node has the standby site %s, but would replace a voter of the site %s: correct the "+
		"directive site, or remove that member with RAFT SERVER REMOVE", ErrRefused, op.Site, m.ByNumber(replaced).Site)
}

// hasSite reports whether any member belongs to the site.
func (m *State) hasSite(site Site) bool {
	return slices.ContainsFunc(m.Nodes, func(r NodeRecord) bool { return r.Site == site })
}

// MayFound reports whether the site of a member lets it bootstrap shard g. A new shard begins at the active site. A
// shard that has lost its data begins wherever a member runs.
func (m *State) MayFound(g *GroupRecord, number uint64) bool {
	return g.Epoch != Epoch{} || !m.IsStandby(g.ID, number)
}
