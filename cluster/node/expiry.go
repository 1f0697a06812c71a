package node

import (
	"time"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/cluster/node/internal/sweep"
	"github.com/laurocaetano/foxtail/engine"
)

// Deadline implements cluster.StateMachine. It returns the time at which the leader must propose a log entry, so that
// keys expire or blocked calls time out. ok is false if nothing is scheduled, and while the engine still has entries
// to finish.
func (m *machine) Deadline() (unixMs int64, ok bool) {
	if m.isBehind() {
		return 0, false
	}
	return m.timers().NextEntry()
}

func (m *machine) timers() sweep.Timers { return m.engine.Timers() }

// proposeSweep proposes a log entry that removes expired keys, if ordinary entries have left a backlog of such keys. It
// reports whether it proposed an entry. The leader calls proposeSweep once per iteration of the event loop, so that no
// iteration applies several such entries.
func (m *machine) proposeSweep(now time.Duration) bool {
	expiring, hasBacklog := m.timers().Backlog()
	if !m.sweeps.IsDue(now, hasBacklog) {
		return false
	}
	data := m.timers().SweepEntry(m.sweeps.Begin(now, expiring))
	m.core.propose(&cluster.Proposal{Data: data, Unblocks: m.sweeps.UsesReserve(), Proposer: &m.sweeps})
	return true
}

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
