package metadata

import (
	"math/rand/v2"
	"slices"
)

// NumbersSkipped is the unit by which a recovery advances the next Raft ID. A client ID contains the last digits of
// its node's Raft ID, and a jump by a multiple of this unit leaves those digits in sequence.
const NumbersSkipped = 1000

// RecoverFrom updates the cluster metadata for a recovery from the node with the given Raft ID. That node becomes the
// first desired voter of the recovered groups, and all members stay. The next Raft ID jumps ahead by a random amount.
// New IDs then collide neither with members that this copy of the metadata lacks, nor with IDs that another recovered
// node assigns.
func (m *State) RecoverFrom(number uint64, recovered []uint32, r *rand.Rand) {
	m.NextNumber += NumbersSkipped * (1 + r.Uint64N(1<<20))
	// A recovery begins a new epoch of a group's history, which requires the feature level EpochLevel. Known is the
	// level that all members are taken to support, and Raised is the level that the metadata's log has activated.
	m.Known = max(m.Known, EpochLevel)
	m.Raised = max(m.Raised, EpochLevel)
	m.recomputeLevels()
	if own := m.ByNumber(number); own != nil {
		own.NonVoter = false
	}
	for _, id := range recovered {
		if record := m.GroupByID(id); record != nil {
			record.Voters = []uint64{number}
		}
	}
	m.fillWantedVoters() // Other members take the remaining votes.
}

// ResetForNewCluster rewrites the metadata for a new cluster whose only member is the node own. All former members are
// marked as removed.
func (m *State) ResetForNewCluster(clusterID string, own NodeRecord) {
	for _, r := range slices.Clone(m.Nodes) {
		m.beginLeaving(r.Number, false) // No new node replaces the member.
	}
	for len(m.Leaving) > 0 {
		m.endLeaving(m.Leaving[0].ID)
	}

	m.ClusterID = clusterID
	m.NextNumber = own.Number + 1
	m.Losses = nil
	m.FormerNames = nil
	m.Wanted.Prefix, m.Wanted.Size = "", 0
	m.Nodes = []NodeRecord{own}
	for i := range m.Groups {
		m.Groups[i].Voters = []uint64{own.Number}
		m.Groups[i].Epoch = Epoch{}
	}
}
