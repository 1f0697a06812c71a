package cluster

import "time"

// A short log can take long to apply, and a restart repeats that work. So the time that the state machine has spent on
// entries makes a snapshot due, as the size of the log does.

// timedMachine is a state machine whose entries can take long.
type timedMachine interface {
	// ApplyTime returns the total time for which it has worked on entries, without the time for which they waited.
	ApplyTime() time.Duration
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
	machine timedMachine  // nil if the state machine is none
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
