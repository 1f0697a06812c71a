package cluster

import "time"

// A short log can take long to apply, and a restart repeats that work. So the time that the state machine has spent on
// entries makes a snapshot due, as the size of the log does.

// timedMachine is a state machine that measures the time it spends applying entries. The node uses that time to take a
// snapshot before replaying the log becomes too slow.
type timedMachine interface {
	// ApplyTime returns the total time spent executing entries, excluding the time for which entries waited.
	ApplyTime() time.Duration
}

const (
	// snapshotWork is the time in Apply after which a snapshot is due. With the random spread of a quarter, and the
	// entries that are applied while the snapshot is written, a restart replays about 30 s of work.
	snapshotWork = 20 * time.Second

	// workPerSnapshotTime limits how often apply time triggers a snapshot: the apply time must also exceed this
	// multiple of the last snapshot's duration. So a node with much data or a slow disk does not write snapshots all
	// the time.
	workPerSnapshotTime = 2
)

// replayCost tracks how much work a restart would repeat.
type replayCost struct {
	machine timedMachine  // nil if the state machine does not implement timedMachine
	covered time.Duration // ApplyTime when the state of the newest snapshot was frozen
	took    time.Duration // how long writing the newest snapshot took
}

func newReplayCost(sm StateMachine) replayCost {
	machine, _ := sm.(timedMachine)
	return replayCost{machine: machine}
}

// snapshotWritten records a snapshot whose state was frozen at the given ApplyTime, and how long writing it took.
func (c *replayCost) snapshotWritten(applyTime, took time.Duration) {
	c.covered = max(c.covered, applyTime)
	c.took = took
}

// snapshotLoaded records that a snapshot from the leader covers all work so far.
func (c *replayCost) snapshotLoaded() { c.covered = c.applyTime() }

func (c *replayCost) applyTime() time.Duration {
	if c.machine == nil {
		return 0
	}
	return c.machine.ApplyTime()
}

// isHigh reports whether replaying the log would take so long that a snapshot is due. spread is a random value below
// spreadMax, which raises the threshold by up to a quarter.
func (c *replayCost) isHigh(spread int) bool {
	limit := max(snapshotWork, workPerSnapshotTime*c.took)
	return c.applyTime()-c.covered > limit+limit/4*time.Duration(spread)/spreadMax
}
