package cluster

import (
	"time"

	pb "go.etcd.io/raft/v3/raftpb"
)

// An entry is open while the state machine has begun the entry and has not finished it. The entry may stay open until
// a verdict is committed, which is a later entry that decides its outcome. That commit may need a follower that needs
// a snapshot. The state in the middle of an entry cannot be written, so the group freezes the state before the entry.
// This checkpoint, with its position in the log, is the source of every snapshot while the state machine is behind.
// The receiver applies the open entry from its beginning. The snapshot is therefore an ordinary one, whatever the
// entry contains.
//
// A checkpoint makes writes copy the values that they change, so it is taken only in these cases:
//
//   - The entry can wait for a verdict, the node has no snapshot on disk to send, and a member lags far enough to need
//     a snapshot. Followers apply this rule too, because they may become the leader. The rule keeps a quorum live: if
//     no member lags, all members can continue from the log, which is not compacted up to an open entry.
//   - A snapshot is due, and the state machine has a backlog.
//   - The entry runs a script that is not known to end soon, so that an operator, or a node that has just been
//     admitted, gets a snapshot while the script runs. No quorum depends on this precaution, which is skipped beyond
//     precautionBytes.

// checkpointMachine is a state machine that can provide snapshots even while it has not finished executing the entries
// that it was given (Config.Behind). It does so by freezing its state between two entries.
type checkpointMachine interface {
	// BeforeEntry makes the state machine call f on the loop before it begins an entry, when all earlier entries have
	// ended. Only f calls the other two methods.
	BeforeEntry(f func(*Entry))
	// Forecast reports whether the execution of an entry may have to wait until a later entry is committed, and
	// whether such a wait is likely.
	Forecast(data []byte) (mayWait, isLikely bool)
	// Checkpoint returns a copy-on-write view of the state before the next entry. Snapshots can be written from that
	// view while the entry is still running.
	Checkpoint() Measured
}

const (
	// precautionBytes limits the bytes of entries that are inspected for long-running scripts per tick while no member
	// lags. Each checkpoint that is taken counts as checkpointBytes against this limit. So the cost of precautionary
	// checkpoints does not grow with the load.
	precautionBytes = 16 << 10
	checkpointBytes = 4 << 10

	// checkpointShare limits the reuse of a checkpoint: it is kept for the next entry only while it retains at most
	// 1/checkpointShare of MemoryBudget.Reserve.
	checkpointShare = 8
)

// stateBeforeEntry holds a group's membership, time and incomplete large batches as they were just before an entry. A
// snapshot at that position needs these values, and cannot look them up in the log.
type stateBeforeEntry struct {
	conf           *pb.ConfState
	unixMs         int64
	partialBatches *[]partialBatch // nil: no batch is unfinished
}

// checkpoints manages a group's frozen copy of the state before a long-running entry, so that snapshots can be taken
// while that entry executes.
type checkpoints struct {
	g       *group
	machine checkpointMachine // nil: snapshots wait until the state machine is not behind

	current        *checkpoint
	lastBegunIndex uint64
	wantedIndex    uint64 // a snapshot waits for a checkpoint that includes this entry; 0: none waits
	inspectedBytes int    // the bytes counted against precautionBytes in this tick

	// Some member may need a snapshot once the log index exceeds lagThresholdIndex, or catchUp.appliedBytes exceeds
	// lagThresholdBytes.
	lagThresholdIndex uint64
	lagThresholdBytes int64
	reportedIndex     uint64 // the last entry that this node has reported to its peers
}

// checkpoint is a copy-on-write image of the state machine between two entries. It is reference-counted: the group and
// each snapshot reader release it once.
type checkpoint struct {
	Measured
	owner         *checkpoints
	position      position
	applyTime     time.Duration // timedMachine.ApplyTime at that position
	refCount      int
	keepUntilTick uint64 // from this tick on, the checkpoint is kept only while an entry is still executing
}

// Release implements Snapshot by dropping one reference. The last reference releases the underlying snapshot.
func (k *checkpoint) Release() {
	k.refCount--
	if k.refCount == 0 {
		k.Measured.Release()
	}
}

// Retained implements Measured. It returns 0 while the group itself keeps the checkpoint, because a snapshot reader
// then retains no additional memory.
func (k *checkpoint) Retained() int64 {
	if k.owner.current == k {
		return 0
	}
	return k.Measured.Retained()
}

// watchMachine asks the state machine to announce each entry before the entry begins, if the machine can do that.
func (c *checkpoints) watchMachine() {
	c.machine, _ = c.g.sm.(checkpointMachine)
	if c.machine != nil {
		c.machine.BeforeEntry(c.beforeEntry)
	}
}

// beforeEntry is called before the state machine executes e. It freezes the state as a checkpoint if a snapshot has
// been requested (wantedIndex), or may be needed while e is executing: e may wait for the commit of a later entry, and
// that commit may depend on a lagging member that needs a snapshot. While a member lags, one checkpoint is kept for
// many entries, so that a large value is not copied for each of them.
func (c *checkpoints) beforeEntry(e *Entry) {
	g := c.g
	c.lastBegunIndex = e.Index
	if c.wantedIndex != 0 && e.Index > c.wantedIndex {
		c.take(e, 2*ticksPerTurnMax) // the next tick begins the snapshot
		return
	}

	if current := c.current; current != nil {
		if g.n.proc.ticks < current.keepUntilTick &&
			current.Measured.Retained() <= g.backpressure.memoryBudget().Reserve/checkpointShare {
			return
		}
		c.drop()
	}

	memberMayLag := e.Index > c.lagThresholdIndex || g.catchUp.appliedBytes > c.lagThresholdBytes
	if g.n.cfg.InMemory && !g.singleNodePath.isOn && memberMayLag {
		if mayWait, _ := c.machine.Forecast(e.Data); mayWait {
			c.take(e, g.n.cfg.ElectionTicks)
		}
	} else if c.inspectedBytes+len(e.Data) <= precautionBytes {
		// Otherwise a checkpoint is only a precaution, and its cost per tick is limited. It is taken only if e is
		// likely to wait for a later entry, and has no minimum lifetime.
		c.inspectedBytes += len(e.Data)
		if _, isLikelyToWait := c.machine.Forecast(e.Data); isLikelyToWait {
			c.inspectedBytes += checkpointBytes
			c.take(e, 0)
		}
	}
}

// take replaces the checkpoint with the state just before entry e. The new checkpoint expires after lifetimeTicks.
func (c *checkpoints) take(e *Entry, lifetimeTicks int) {
	c.drop()
	term, err := c.g.storage.Term(e.Index - 1)
	if err != nil {
		return // a recovery has replaced the log while the entry was in the backlog
	}
	at := position{index: e.Index - 1, term: term, conf: e.before.conf, unixMs: e.before.unixMs}
	if e.before.partialBatches != nil {
		at.partialBatches = *e.before.partialBatches
	}
	c.wantedIndex = 0
	c.current = &checkpoint{
		Measured: c.machine.Checkpoint(), owner: c, position: at, applyTime: c.g.snapshots.applyTime(), refCount: 1,
		keepUntilTick: c.g.n.proc.ticks + uint64(lifetimeTicks),
	}
}

// drop releases the group's reference to its current checkpoint, if there is one.
func (c *checkpoints) drop() {
	if k := c.current; k != nil {
		c.current = nil
		k.Release()
	}
}

// request returns the log position of the newest state that can be snapshotted now. While the state machine is still
// executing entries, that state is the current checkpoint. If the checkpoint is missing or older than minIndex,
// request returns false, and schedules a new checkpoint.
func (c *checkpoints) request(minIndex uint64) (at position, ok bool) {
	switch c.wantedIndex = 0; {
	case !c.g.isBehind():
		return c.g.appliedPosition(), true
	case c.current != nil && c.current.position.index >= minIndex:
		return c.current.position, true
	}
	c.wantedIndex = minIndex
	return at, false
}

// lastExecutedIndex returns the index of the last entry that a snapshot could include without waiting for the entry
// that the state machine is executing.
func (c *checkpoints) lastExecutedIndex() uint64 {
	if c.lastBegunIndex == 0 || !c.g.isBehind() {
		return c.g.applied
	}
	return c.lastBegunIndex - 1
}

// freeze returns the state to write as a snapshot: the current checkpoint if the state machine is still executing
// entries, and otherwise a new snapshot of the state machine. The method request returns the matching log position.
func (c *checkpoints) freeze() (Snapshot, error) {
	if c.current == nil || !c.g.isBehind() {
		return c.g.sm.Snapshot()
	}
	c.current.refCount++
	return c.current, nil
}

// compactableIndex returns the highest log index, at most index, that a snapshot could cover now. It also makes the
// current checkpoint expire as soon as the executing entry has finished, so that the next compaction can go further.
func (c *checkpoints) compactableIndex(index uint64) uint64 {
	switch {
	case !c.g.isBehind():
		c.drop()
	case c.current != nil:
		c.current.keepUntilTick = 0
		return min(index, c.current.position.index)
	}
	return min(index, c.lastExecutedIndex())
}

// tick drops an expired checkpoint. On an in-memory node with peers, tick also updates the thresholds beyond which a
// lagging member may need a snapshot. The other members compute such thresholds too, so tick sends them the end of this
// node's log (its high-water mark).
func (c *checkpoints) tick() {
	g := c.g
	c.inspectedBytes = 0
	if c.current != nil && g.n.proc.ticks >= c.current.keepUntilTick && !g.isBehind() {
		c.drop()
	}

	if c.machine == nil || !g.n.cfg.InMemory || g.singleNodePath.isOn {
		return
	}
	c.updateLagThresholds()
	if c.reportedIndex == g.durableIndex {
		return
	}
	// pings carry this report too, but so rarely that all members would seem to lag under load
	c.reportedIndex = g.durableIndex
	for _, number := range g.members() {
		if p := g.n.peers.byNumber[number]; p != nil && p.isUp() {
			// The 0 says that the position describes the sender's own log.
			g.sendHighWaterMark(p, 0, g.highWaterMark())
		}
	}
}

// membersChanged resets the log index beyond which a member may need a snapshot. A new member has not reported how far
// its log reaches, and so must be assumed to lag.
func (c *checkpoints) membersChanged() { c.lagThresholdIndex = 0 }

// updateLagThresholds computes lagThresholdIndex and lagThresholdBytes, the thresholds beyond which the slowest member
// may need a snapshot. It uses the log ends that the members have reported (log_high_water.go). An outdated report only
// lowers the thresholds.
//
// The thresholds assume the minimum log tail that every node keeps, not the actual length of this node's log, because
// a member may discard its log to receive a snapshot from another node (snapshot_load.go).
func (c *checkpoints) updateLagThresholds() {
	g := c.g
	// commonIndex becomes the last entry that all members are known to have.
	commonIndex := c.g.applied
	for _, number := range g.members() {
		if number == g.n.Number {
			continue
		}
		var mark highWaterMark
		if p := g.n.peers.byNumber[number]; p != nil {
			mark = p.highWaterMarks.currentRun[g.id]
		}
		term, err := g.storage.Term(mark.end.Index)
		if mark.end.Term < g.appliedTerm && (err != nil || term != mark.end.Term) {
			mark.end.Index = 0 // the member's log may differ from this log anywhere
		}
		commonIndex = min(commonIndex, mark.end.Index)
	}
	c.lagThresholdIndex = 0
	if g.hasEntriesAfter(commonIndex) {
		c.lagThresholdIndex = commonIndex + g.n.cfg.TailEntries
		c.lagThresholdBytes = g.catchUp.appliedBytes - g.catchUp.bytesAfter(commonIndex) + tailBytes
	}
}
