package cluster

import (
	"errors"
	"fmt"

	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/laurocaetano/foxtail/engine/precondition"
)

// A committed entry that hangs or crashes the state machine does so on every node and after every restart. An operator
// can then recover one stopped node with the state before that entry. The entry and all later ones are skipped, but
// their indexes stay used, so that an index never names two different entries.
//
// The other members still have the entry. Like after any recovery, they give up their logs as soon as they reach the
// recovered node (epoch.go).

// Truncation says which entries of the data a recovery drops.
type Truncation struct {
	Before  uint64            // the first entry that is not applied
	Dropped func(run []Entry) // receives entry Before and all later entries, in place of the state machine
}

// ErrInSnapshot is the error of OpenSurvivorBefore for an entry whose effects are already in the node's snapshot.
var ErrInSnapshot = errors.New("the entry is already in this node's snapshot")

// OpenSurvivorBefore is like OpenSurvivor, but applies only the entries before t.Before, and does not require that a
// majority is lost. It fails with ErrRefused while another member of the shard runs.
func OpenSurvivorBefore(cfg Config, t Truncation) (*Node, SurvivorState, error) {
	return openSurvivor(cfg, &t, false)
}

// truncates reports whether the recovery drops entries of a group.
func (s *forcedRecovery) truncates(group uint32) bool {
	return s.truncation != nil && group == s.groups.dataID()
}

// checkTruncation returns an error unless the data group's log contains Truncation.Before, the first entry that the
// recovery is to drop. REQUIRES: no entry of that log is applied yet.
func (s *forcedRecovery) checkTruncation() error {
	g := s.groups.byID(s.groups.dataID())
	precondition.Check(func() bool { return g.applied == g.snapshots.index })
	t := s.truncation
	// No entry of the log is applied, so g.applied is the last entry in the snapshot, or 0 without a snapshot.
	switch {
	case g.applied == 0:
		return fmt.Errorf("%w: it has not received the data of its cluster yet", ErrNotMember)
	case t.Before <= g.applied:
		return fmt.Errorf("%w, which ends at entry %d", ErrInSnapshot, g.applied)
	case t.Before > g.lastWrittenIndex():
		return fmt.Errorf("this node's log ends at entry %d, before entry %d: check the index, "+
			"and use the directory of a node that has logged it (each shard numbers its own entries)",
			g.lastWrittenIndex(), t.Before)
	}
	return nil
}

// applyRestOfLog applies the rest of a group's log, committed or not, except for the entries that a truncation drops.
// Changes of members do not matter any more.
func (s *forcedRecovery) applyRestOfLog(g *group) error {
	t := s.truncation
	if s.truncates(g.id) {
		if err := g.applyUpTo(t.Before-1, dropConfChanges); err != nil {
			return err
		}
		// The remaining entries go to the callback t.Dropped instead of the state machine.
		state := g.sm
		g.sm = divertedMachine{state, t.Dropped}
		defer func() { g.sm = state }()
	}
	return g.applyUpTo(g.lastWrittenIndex(), dropConfChanges)
}

// lastKept returns the index of the last entry of a group that the recovered state includes.
func (s *forcedRecovery) lastKept(g *group) uint64 {
	if s.truncates(g.id) {
		return s.truncation.Before - 1
	}
	return g.applied
}

// divertedMachine wraps a state machine, and passes entries to a function instead of applying them.
type divertedMachine struct {
	StateMachine
	receive func(run []Entry)
}

// Apply implements StateMachine by passing the entries to the callback d.receive instead of applying them.
func (d divertedMachine) Apply(run []Entry) error {
	d.receive(run)
	return nil
}

// keepConfChanges returns ents unchanged. It is the filter for applyUpTo that keeps membership changes.
func keepConfChanges(ents []*pb.Entry) []*pb.Entry { return ents }
