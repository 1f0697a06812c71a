package node

import "github.com/laurocaetano/foxtail/engine"

const (
	errOverdueFull engine.Error = "NOSPACE the TTL of a key has passed, and the log cannot record the expiry " +
		"until the disk accepts writes"
	errOverdueStalled engine.Error = "MASTERDOWN the TTL of a key has passed, and the log cannot record the expiry " +
		"while disks are stalled"
)

// refuseOverdue makes the engine refuse reads of keys whose TTL has passed but whose expiry cannot be committed,
// because disks are full or stalled. unixMs is the current wall-clock time.
func (c *Core) refuseOverdue(unixMs int64) {
	upToMs, isFull := c.node.Overdue(unixMs)
	c.overdue = (engine.Overdue{UpToMs: upToMs, Fault: errOverdueStalled})
	if isFull {
		c.overdue.Fault = errOverdueFull
	}
}
