package cluster

import "time"

// A short log can take long to apply, and a restart repeats that work. So the time that the state machine has spent on
// entries makes a snapshot due, as the size of the log does. Such a state machine is often behind, and may never catch
// up while clients keep it busy. Its snapshot is then taken between two entries of its backlog.

// Backlogged is a StateMachine whose entries can take long (Config.Behind).
type Backlogged interface {
	StateMachine
	// ApplyTime returns the total time for which it has worked on entries, without the time for which they waited.
	ApplyTime() time.Duration
	// AfterEntry makes it call f after each entry that it finishes outside Apply, until f returns true. It calls f on
	// the loop, while its state is exactly that after e. A later call replaces f.
	AfterEntry(f func(e *Entry) (done bool))
}

const (
	// snapshotWork is the time in Apply after which a snapshot is due. With the random spread of a quarter, and the
	// entries that are applied while the snapshot is written, a restart replays about 30 s of work.
	snapshotWork = 20 * time.Second

	// workPerSnapshotTime raises that limit to a multiple of the last snapshot's duration, so that a node with a large
	// state or a slow disk does not write snapshots all the time.
	workPerSnapshotTime = 2
)

// replayCost tracks how much work a restart would repeat.
type replayCost struct {
	machine Backlogged    // nil if the state machine is none
	covered time.Duration // ApplyTime when the state of the newest snapshot was frozen
	took    time.Duration // to write the newest snapshot
}

func (c *replayCost) applyTime() time.Duration {
	if c.machine == nil {
		return 0
	}
	return c.machine.ApplyTime()
}

// isHigh reports whether a snapshot is due. spread is snapshots.snapSpread.
func (c *replayCost) isHigh(spread int) bool {
	limit := max(snapshotWork, workPerSnapshotTime*c.took)
	return c.applyTime()-c.covered > limit+limit/4*time.Duration(spread)/spreadMax
}

// snapshotInBacklog takes a snapshot of the state after an entry that the state machine has just finished, although the
// group has already handed out later ones. It returns false if the entry is not suitable.
func (g *group) snapshotInBacklog(e *Entry) (done bool) {
	if g.snapTaking || g.n.proc.fatal != nil || !g.isLogCostly() {
		return true
	}
	if e.conf == nil || e.Index <= g.snapIndex {
		return false
	}
	g.startSnapshot(position{index: e.Index, term: e.Term, conf: e.conf, unixMs: e.UnixMs})
	return true
}
