package cluster

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	pb "go.etcd.io/raft/v3/raftpb"
)

// A committed entry that hangs or crashes the state machine does so on every node and after every restart. An operator
// can then recover one stopped node with the state before that entry. The entry and all later ones are skipped, but
// their indexes stay used, so that an index never names two different entries.
//
// The other members still have the entry. So a cluster with several members keeps its identity and begins a new epoch
// (epoch.go), even if it has only one shard: a member that returns with its old directory then gives up its log as soon
// as it reaches the recovered node, and the old members do not remain a second cluster.

// Truncation says which entries of the data a recovery drops.
type Truncation struct {
	Before  uint64            // the first entry that is not applied
	Dropped func(run []Entry) // gets that entry and all later ones, instead of the state machine
}

// ErrInSnapshot is the error of OpenSurvivorBefore for an entry whose effects are already in the node's snapshot.
var ErrInSnapshot = errors.New("the entry is already in this node's snapshot")

// OpenSurvivorBefore is like OpenSurvivor, but applies only the entries before t.Before, and does not require that a
// majority is lost. It fails with ErrRefused while another member of the shard runs.
func OpenSurvivorBefore(cfg Config, t Truncation) (*Node, SurvivorState, error) {
	return openSurvivor(cfg, &t, false)
}

// stateBefore is survivorState for a truncation. REQUIRES: the committed entries of group 0 are applied.
func (s *forcedRecovery) stateBefore(r SurvivorState) (SurvivorState, error) {
	g, before := s.groups.byID(s.groups.dataID()), s.truncation.Before
	switch {
	case g.applied == 0:
		return r, fmt.Errorf("%w: it has not received the data of its cluster yet", ErrNotMember)
	case before <= g.applied:
		return r, fmt.Errorf("%w, which ends at entry %d", ErrInSnapshot, g.applied)
	case before > g.lastWritten():
		return r, fmt.Errorf("this node's log ends at entry %d, before entry %d: check the index, "+
			"and use the directory of a node that has logged it (each shard numbers its own entries)",
			g.lastWritten(), before)
	}
	replying := s.askMembers()
	if running := s.ofOwnShard(replying); len(running) > 0 {
		return r, fmt.Errorf("%w: first stop %s. A running member with the same data could acknowledge writes "+
			"that the recovery would drop without reporting them", ErrRefused, strings.Join(running, " and "))
	}
	if err := g.applyUpTo(min(g.commit, before-1), withMembers); err != nil {
		return r, err
	}
	if s.groups.hasShards() || len(s.meta.Nodes) > 1 && s.meta.Level >= epochLevel {
		return s.stateOfShards(r, replying)
	}
	return s.stateOfCluster(r)
}

// ofOwnShard returns the addresses of those nodes that have the same data as this one.
func (s *forcedRecovery) ofOwnShard(nodes []NodeInfo) (addrs []string) {
	for _, m := range s.meta.Nodes {
		if m.Shard == s.id.Shard && slices.ContainsFunc(nodes, func(n NodeInfo) bool { return n.Number == m.Number }) {
			addrs = append(addrs, m.Addr.Client())
		}
	}
	return addrs
}

// applyRest applies the rest of a group's log, committed or not, except for the entries that a truncation drops.
// Changes of members do not matter any more.
func (s *forcedRecovery) applyRest(g *group) error {
	if t := s.truncation; t != nil && g.id == s.groups.dataID() {
		if err := g.applyUpTo(t.Before-1, withoutMembers); err != nil {
			return err
		}
		state := g.sm
		g.sm = divertedMachine{state, t.Dropped}
		defer func() { g.sm = state }()
	}
	return g.applyUpTo(g.lastWritten(), withoutMembers)
}

// divertedMachine wraps a state machine, and passes entries to a function instead of applying them.
type divertedMachine struct {
	StateMachine
	to func(run []Entry)
}

// Apply implements StateMachine.
func (d divertedMachine) Apply(run []Entry) error {
	d.to(run)
	return nil
}

// withMembers leaves the changes of members among the entries.
func withMembers(ents []*pb.Entry) []*pb.Entry { return ents }
