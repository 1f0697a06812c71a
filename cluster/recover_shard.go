package cluster

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/laurocaetano/foxtail/cluster/wal"
)

// Where there are several shards, a group may have lost its majority for ever while the others go on: a shard, or group
// 0, or both with the same machines. One survivor can then be made the only voter of these groups. It keeps its whole
// log of them, as in recover.go, and stays the same member of the same cluster. So do all others: they take its log
// over, as its copy begins an epoch (epoch.go). Of group 0, each node has a copy, so that any can be the survivor.

// stateOfShards says which of this node's groups have lost their majority, as only these other members are there, and
// applies all entries of these groups.
func (s *forcedRecovery) stateOfShards(r SurvivorState, there []NodeInfo) (SurvivorState, error) {
	g := s.groups.byID(s.groups.dataID())
	r.Meta = !s.hasMajority(0, there)
	if g.applied > 0 && (s.truncation != nil || !s.hasMajority(g.id, there)) {
		r.Shard = g.id
	}
	for i := range s.meta.Nodes {
		m := &s.meta.Nodes[i]
		at := slices.IndexFunc(there, func(info NodeInfo) bool { return info.Number == m.Number })
		switch {
		case m.Number == s.id.Number:
		case at < 0:
			r.Others, r.IDs = append(r.Others, m.Addr), append(r.IDs, m.ID)
		default:
			r.There = append(r.There, m.Addr)
			for _, o := range there[at].Groups {
				if o.Group == r.Shard && r.Shard != 0 && o.Epoch == s.id.Epochs[g.id] && g.end().Less(endOf(o)) {
					r.Newer = append(r.Newer, m.Addr)
				}
			}
		}
	}
	switch {
	case !r.Meta && r.Shard == 0 && slices.ContainsFunc(there, isSilent):
		return r, quorumRemains(there)
	case !r.Meta && r.Shard == 0:
		return r, ErrNothingToRecover
	case s.meta.Level < epochLevel:
		if err := s.mayRaise(r, there); err != nil {
			return r, err
		}
	}
	r.Uncertain = g.lastWritten() - min(g.commit, g.lastWritten())
	if r.Shard != 0 {
		if err := s.applyRest(g); err != nil {
			return r, err
		}
	}
	if r.Meta {
		if err := s.applyRest(s.groups.all[0]); err != nil {
			return r, err
		}
	}
	r.Voter, r.Last, r.LastMs = g.isVoter(), g.applied, g.lastMs
	s.lacking = r.groups()
	return r, nil
}

// mayRaise refuses what nodes with an older program would not understand.
func (s *forcedRecovery) mayRaise(r SurvivorState, there []NodeInfo) error {
	var left []string
	if r.Meta {
		for _, info := range there {
			if info.Level < epochLevel {
				left = append(left, info.Addr.Client())
			}
		}
		if len(left) > 0 {
			return fmt.Errorf("%w: upgrade %s to this version of Foxtail first", ErrRefused, strings.Join(left,
				" and "))
		}
		return nil
	}
	for _, v := range s.groups.byID(r.Shard).members() {
		if m := s.meta.byNumber(v); v != s.id.Number && m != nil {
			left = append(left, m.Addr.Client())
		}
	}
	if len(left) > 0 {
		return fmt.Errorf("%w: the cluster still has members with an older version. Start this node, "+
			"remove %s with RAFT SERVER REMOVE if they are permanently lost, and stop this node again",
			ErrRefused, strings.Join(left, " and "))
	}
	return nil
}

// groups returns those that go on from this node.
func (r *SurvivorState) groups() (list []uint32) {
	if r.Meta {
		list = append(list, 0)
	}
	if r.Shard != 0 {
		list = append(list, r.Shard)
	}
	return list
}

// recoverGroups makes this node the only voter of the groups that have lost their majority.
func (s *forcedRecovery) recoverGroups() error {
	plan := recovery{Groups: s.lacking}
	for _, id := range plan.Groups {
		g := s.groups.byID(id)
		if id == 0 {
			s.meta.goOnFrom(s.id.Number, s.cfg.Rand)
		} else {
			s.disown(g)
		}
		plan.Snapshots = append(plan.Snapshots, g.endFor(&pb.ConfState{Voters: []uint64{s.id.Number}}))
		if s.meta.Level >= epochLevel {
			s.epochs.set(id, s.epochs.next(id))
		}
	}
	plan.Identity = *s.id
	return s.goOnWith(plan)
}

// numbersSkipped is a multiple of what the last digits of a client's ID can tell of a node's number.
const numbersSkipped = 1000

// goOnFrom makes a node the only voter of group 0. All members stay. Their numbers go on where no other survivor's do,
// and no node that this copy of group 0 has not heard of has one.
func (m *meta) goOnFrom(number uint64, r *rand.Rand) {
	m.NextNumber += numbersSkipped * (1 + r.Uint64N(1<<20))
	m.Known, m.Raised = max(m.Known, epochLevel), max(m.Raised, epochLevel)
	m.raiseLevel()
	m.group(0).Voters = []uint64{number}
	m.fill()
}

func endOf(g GroupInfo) wal.End { return wal.End{Term: g.Term, Index: g.Last} }
