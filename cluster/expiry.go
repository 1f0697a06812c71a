package cluster

import "time"

// deadlinePause is the minimum interval, while a disk is full, between the empty entries that advance the time for
// expiry. These entries use up the log's reserved space, and keys may expire in every millisecond.
const deadlinePause = 100 * time.Millisecond

// proposeDeadline proposes the empty entry that advances the time of the state once its next deadline is due.
func (ps *proposals) proposeDeadline() {
	g := ps.g
	at, ok := g.deadline()
	if !ok || ps.deadlineProposed || g.n.clocks.wallMs() < at {
		return
	}
	if w := &g.n.writer; w.refusesWrites(g) {
		// On a full disk, expiry entries use the log's reserved space, so they are proposed less often, and not at all
		// once that space is used up. A node without peers also saves the end of that space (writer.refuses) for the
		// entry that commits or aborts a long script, because all reads wait until that entry is logged.
		if w.isExhausted || g.n.proc.now.Mono < ps.deadlineAfter {
			return
		}
		ps.deadlineAfter = g.n.proc.now.Mono + deadlinePause
	}
	ps.deadlineProposed = g.proposeEntry(0, 0, fragment{}, nil)
}

// noteCommitted lets the leader propose the next deadline entry, once an entry that a leader generated is applied.
func (ps *proposals) noteCommitted(h entryHeader) {
	if h.incarnation == 0 {
		ps.deadlineProposed = false
	}
}

// Overdue returns the time up to which the data group's deadlines, such as key expiries, should count as passed while
// full or stalled disks keep the leader from logging the entry that advances the time. It returns 0 if no disk is full
// or stalled. isFull distinguishes full disks from stalled ones. unixMs is the current wall clock time.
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
