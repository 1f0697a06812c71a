package cluster

import "slices"

// A recovery can also make its node the only member of a separate cluster. The cluster ID, the secret, the node ID and
// the number are then new, so that no member of the original cluster can connect to the new one.

// beginsNewCluster reports whether the recovery creates a separate cluster with a new identity. It does so if the
// operator recovers a copy of a directory. It must also do so if the members' versions do not support recovery epochs,
// or if this node was removed from the cluster.
func (s *forcedRecovery) beginsNewCluster() bool {
	return !s.groups.hasShards() && len(s.lacking) == len(s.groups.all) &&
		(s.isCopy || s.meta.Level < epochLevel || s.meta.byNumber(s.id.Number) == nil)
}

// newClusterIdentity returns the identity of the only member of a new cluster, and changes group 0 to match.
func (s *forcedRecovery) newClusterIdentity() identity {
	next := identity{
		NodeID: randomHex(s.cfg.Rand, 20), Number: max(s.meta.NextNumber, s.id.Number+1), Groups: s.id.Groups,
		ClusterID: randomHex(s.cfg.Rand, 20), Secret: randomHex(s.cfg.Rand, 32),
		Started: s.id.Started, // so the first start notices a changed requirepass and other changed directives
	}
	next.PrivateKey = newPrivateKey(s.cfg.Rand)
	next.Admissions = []admission{{Number: next.Number, Key: next.publicKey()}}
	addr := s.id.Peers[s.id.Number]
	if r := s.meta.byNumber(s.id.Number); r != nil {
		addr = r.Addr
	}
	next.Peers = map[uint64]Addr{next.Number: addr}
	s.meta.refound(next)
	return next
}

// refound rewrites the metadata for a new cluster whose only member is the node id. All former members are marked as
// removed.
func (m *meta) refound(id identity) {
	for _, r := range slices.Clone(m.Nodes) {
		m.beginLeaving(r.Number, false)
	}
	for len(m.Leaving) > 0 {
		m.endLeaving(m.Leaving[0].ID)
	}
	m.ClusterID = id.ClusterID
	m.NextNumber = id.Number + 1
	m.Losses = nil
	m.Wanted.Prefix, m.Wanted.Size = "", 0
	for number, addr := range id.Peers {
		m.Nodes = []NodeRecord{{Number: number, ID: id.NodeID, Addr: addr, Key: id.publicKey()}}
	}
	for i := range m.Groups {
		m.Groups[i].Voters = []uint64{id.Number}
		m.Groups[i].Epoch = epoch{}
	}
}
