package cluster

import "time"

// deadlinePause is the least time between two entries for deadlines on a full disk. They use up the log's grace, and
// keys may expire in every millisecond.
const deadlinePause = 100 * time.Millisecond

// proposeDeadline proposes the empty entry that advances the time of the state once its next deadline is due.
func (g *group) proposeDeadline() {
	at, ok := g.deadline()
	if !ok || g.deadlineProposed || g.n.clocks.wallMs() < at {
		return
	}
	if w := &g.n.writer; w.refusesWrites(g) {
		// The last bytes of the reserve are left to verdicts, without which no read would run.
		if w.isExhausted || g.n.proc.now.Mono < g.deadlineAfter {
			return
		}
		g.deadlineAfter = g.n.proc.now.Mono + deadlinePause
	}
	g.deadlineProposed = g.proposeEntry(0, 0, fragment{}, nil)
}

// Overdue returns the time up to which deadlines of the data group have passed although disks keep the entry for them
// out of the log, or 0 if no disk does. isFull distinguishes full disks from stalled ones. unixMs is the wall clock.
func (n *Node) Overdue(unixMs int64) (upToMs int64, isFull bool) {
	w := &n.writer
	isFull = w.noSpace || n.peers.anyIsFull
	if !isFull && !w.latency.saidStall && !n.peers.anyIsStalled {
		return 0, false
	}
	canWrite := func(number uint64) bool {
		p := n.peers.byNumber[number]
		return p == nil || p.disk&diskExhausted == 0
	}
	upToMs = unixMs - n.clocks.aheadMs
	if g := n.groups.byID(n.DataGroup()); g == nil || !w.isExhausted && g.hasQuorumOf(canWrite) {
		upToMs -= int64(n.cfg.HoldMs) // the entry may be on its way
	}
	return upToMs, isFull
}
