package cluster

import (
	"errors"
	"fmt"

	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/laurocaetano/foxtail/cluster/wal"
)

// A cluster can be bootstrapped from a backup that an operator gives to a running node. The node takes the same steps
// as for an empty cluster, so a restore never happens beside a member with data.

var errAwaitsRestore = errors.New("no existing cluster found, and await-restore is set: " +
	"run foxtail control restore SOURCE on this node")

// Replay builds the state of a data group from a snapshot and the entries after it, as a node does.
type Replay struct{ g *group }

// NewReplay returns a Replay that applies entries to sm. The first entry must directly follow the given log position.
func NewReplay(sm StateMachine, after wal.End) *Replay {
	n := &Node{cfg: Config{PartsWaitMs: fragmentsWaitMs}}
	g := &group{n: n, id: 1, sm: sm, applied: after.Index, appliedTerm: after.Term}
	g.connectComponents()
	return &Replay{g}
}

// OnCut registers a callback for large batches that the Replay must skip. Such a batch is split over several entries,
// and its first fragments precede the first replayed entry.
func (r *Replay) OnCut(f func(index uint64, unixMs int64, size uint64)) { r.g.onSkippedBatch = f }

// LoadUnfinished loads the fragments of incomplete large batches from a snapshot, so that the entries after the
// snapshot can complete those batches. It does not load the state machine's data.
func (r *Replay) LoadUnfinished(snap *wal.SnapReader) (err error) {
	r.g.lastEntryMs, r.g.partialBatches, err = readStateStart(snap, snap.Info().Path)
	return err
}

// Load replaces the replayed state with the contents of a snapshot.
func (r *Replay) Load(snap *wal.SnapReader) error {
	info := snap.Info()
	s, err := readState(snap, info.Path, r.g.sm)
	if err != nil {
		return err
	}
	s.commit()
	r.g.applied, r.g.appliedTerm = info.Index, info.Term
	r.g.lastEntryMs = s.lastEntryMs
	r.g.partialBatches = s.partialBatches
	return nil
}

// Apply applies the next entries to the state machine. It ignores membership changes.
func (r *Replay) Apply(ents []*pb.Entry) error { return r.g.applyEntries(dropConfChanges(ents)) }

// End returns the last entry applied, and its time.
func (r *Replay) End() (at wal.End, unixMs int64) {
	return wal.End{Term: r.g.appliedTerm, Index: r.g.applied}, r.g.lastEntryMs
}

// Restore creates the data directory of the first node of a new cluster in cfg.Dir, which must be empty. The function
// build produces the cluster's initial data by loading a snapshot and entries into a Replay. A node refuses to start
// from a directory whose restore has not finished.
func Restore(cfg Config, build func(*Replay) error) error {
	r := NewReplay(cfg.NewStateMachine(1), wal.End{})
	cfg.Begin = func(uint32) (*InitialState, error) {
		if err := build(r); err != nil {
			return nil, err
		}
		state, err := r.g.sm.Snapshot() // omits incomplete large batches, whose last fragments will never arrive
		return &InitialState{Index: r.g.applied, UnixMs: r.g.lastEntryMs, State: state, Commit: func() {}}, err
	}

	n, err := openWith(cfg, func(n *Node) error {
		if n.NodeID != "" {
			return fmt.Errorf("%w: %s already contains the data of a node", ErrRefused, n.cfg.Dir)
		}

		n.makeID()
		n.Restoring = true
		n.keys.makeKey()
		if err := n.store.saveIdentity(); err != nil {
			return err
		}

		if err := n.bootstrapper.prepareInitialStates(); err != nil {
			return err
		}

		n.Restoring = false
		n.markRestored(n.cfg.Groups)
		return n.bootstrapper.createCluster(1)
	})
	if err != nil {
		return err
	}
	return n.Close()
}

// awaitsRestore reports whether this node must not bootstrap a cluster now, because it has no backup yet.
func (f *bootstrapper) awaitsRestore() bool { return f.cfg.HasBackup != nil && !f.cfg.HasBackup() }

// markRestored records that the data of a new cluster comes from a backup. Each data group gets a gap, which says that
// its log may lack entries that the original cluster committed after the backup.
func (id *identity) markRestored(groups uint32) {
	id.Started = "restored" // this value tells the first start to apply its requirepass setting
	id.HasStartFile = false
	for group := uint32(1); group <= groups; group++ {
		id.noteGap(group, bootstrapTerm)
	}
}
