package cluster

import (
	"errors"
	"slices"
	"time"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/laurocaetano/foxtail/cluster/wal"
)

const (
	ticksMax       = 2       // per turn, however long the process was paused
	turnBytesMax   = 8 << 20 // applied in one turn, before clients and peers are served
	turnRoundsMax  = 64
	spaceRetryTime = 200 * time.Millisecond
	quiescentWake  = time.Second
)

// Turn does all pending work: it counts ticks, proposes or forwards proposals, sends
// messages to peers, writes the log, applies committed entries, and lets reads run. The
// caller must call it again at wake at the latest. After an error the node must not
// be used any more.
func (n *Node) Turn(now Instant) (wake time.Duration, err error) {
	n.now = now
	n.turn++
	n.checkClock()
	n.runLater()
	n.tick()
	n.aloneTurn()
	n.seekTurn()
	applied, busy := 0, true
	for round := 0; busy && n.fatal == nil && round < turnRoundsMax && applied < turnBytesMax; round++ {
		if busy, err = n.round(&applied); err != nil {
			n.fail(err)
		}
	}
	for _, g := range n.groups {
		g.expire()
		g.expireReads()
	}
	n.flushLinks()
	if n.fatal != nil {
		return 0, n.fatal
	}
	if busy || len(n.nextTurnFuncs) > 0 || slices.ContainsFunc(n.groups, (*group).hasFragmentToSend) {
		return now.Mono, nil
	}
	return n.wake(), nil
}

// round handles what raft has ready, in the order that the invariants need: apply
// (I8), messages to peers, one write and one sync for all groups, then the messages
// that had to wait for the disk (I2).
func (n *Node) round(applied *int) (busy bool, err error) {
	if n.meta.ClusterID == "" {
		n.initMeta()
	}
	n.raiseLevels()
	for _, g := range n.groups {
		g.campaignAlone()
		g.fastFailover()
		g.pump()
		g.startRead()
		busy = g.collect() || busy
	}
	for _, g := range n.groups {
		b, err := g.apply()
		if err != nil {
			return false, err
		}
		*applied += b
		busy = g.finishReads() || b > 0 || busy // what was applied may have a deadline that has passed
		g.send()
	}
	n.flushLinks()
	wrote, err := n.persist()
	if err != nil {
		return false, err
	}
	for _, g := range n.groups {
		g.send()
		busy = busy || g.hasReady()
	}
	return busy || wrote, nil
}

// persist writes the updates of all groups with one append and one sync. After a
// full disk a group may have several; they are written one after the other.
func (n *Node) persist() (wrote bool, err error) {
	if n.writing || n.noSpace && n.now.Mono < n.spaceAt {
		return false, nil
	}
	if n.isAhead() {
		n.syncInBackground(n.cfg.Clock())
		return false, nil
	}
	sync, full := false, false
	for !full {
		must := n.gatherUpdates()
		if len(n.updates) == 0 {
			break
		}
		sync = sync || must
		err = n.log.Append(n.updates)
		clear(n.updates)
		switch full = errors.Is(err, wal.ErrNoSpace); {
		case full:
		case err != nil:
			return false, err
		default:
			n.updatesAppended()
			wrote = true
		}
	}
	n.setNoSpace(full)
	for _, g := range n.groups {
		sync = sync || g.commitWanted > g.commitDurable && g.commitWritten >= g.commitWanted
	}
	if sync {
		if done, err := n.sync(); err != nil || !done {
			return false, err
		}
	}
	return wrote, n.storedAll()
}

// gatherUpdates makes n.updates of the first message that each group has to
// write.
func (n *Node) gatherUpdates() (sync bool) {
	n.updates = n.updates[:0]
	for _, g := range n.groups {
		if g.gathered = nil; len(g.appends) > 0 {
			g.gathered = g.appends[0]
			u, must := g.update(g.appends[0])
			sync = sync || must
			n.updates = append(n.updates, u)
		}
	}
	return sync
}

// updatesAppended notes that the updates of gatherUpdates are in the log.
func (n *Node) updatesAppended() {
	n.noteAhead()
	for _, g := range n.groups {
		if len(g.appends) > 0 && g.gathered == g.appends[0] {
			m := g.appends[0]
			g.commitWritten = max(g.commitWritten, m.GetCommit())
			g.appended, g.appends = append(g.appended, m), slices.Delete(g.appends, 0, 1)
		}
	}
}

// syncLog makes everything written to the log durable.
func (n *Node) syncLog() error {
	if err := n.log.Sync(); err != nil {
		return err
	}
	n.synced()
	return nil
}

// synced notes that everything written to the log is durable.
func (n *Node) synced() {
	n.syncLatency.ahead = ahead{}
	for _, g := range n.groups {
		g.commitDurable = g.commitWritten
		g.durable = g.lastWritten()
	}
}

// lastWritten returns the index of the last entry in the log, synced or not.
func (g *group) lastWritten() uint64 {
	last, _ := g.st.LastIndex() // it never fails
	return last
}

// storedAll handles the responses to all updates in the log.
func (n *Node) storedAll() error {
	for _, g := range n.groups {
		for i, m := range g.appended {
			g.appended[i] = nil
			if err := g.stored(m); err != nil {
				return err
			}
		}
		g.appended = g.appended[:0]
	}
	return nil
}

// update turns a MsgStorageAppend into what the store writes. Only entries, a
// vote, a new term or a snapshot must be durable before the responses leave;
// a commit index need not, and a message that only carries responses (to an empty
// append) has nothing to write. With appendfsync everysec or no, the system decides
// when entries become durable, but never when votes, terms, snapshots, changes of members and what Config.MustSync names do.
func (g *group) update(m *pb.Message) (u wal.Update, mustSync bool) {
	u.Group, u.Entries = g.id, m.GetEntries()
	if len(u.Entries) > 0 { // they may replace entries that are durable
		before := u.Entries[0].GetIndex() - 1
		g.durable, g.syncingUpTo = min(g.durable, before), min(g.syncingUpTo, before)
	}
	if m.Term != nil {
		u.HardState = &g.hardState
		u.HardState.Term, u.HardState.Vote, u.HardState.Commit = m.Term, m.Vote, m.Commit
		mustSync = m.GetTerm() != g.savedTerm || m.GetVote() != g.savedVote
	}
	if !raft.IsEmptySnap(m.GetSnapshot()) {
		u.Snapshot = m.GetSnapshot().GetMetadata()
		mustSync = true
	}
	if len(u.Entries) > 0 && (u.Entries[0].GetIndex() <= g.late || g.syncsAll()) {
		return u, true
	}
	return u, mustSync || slices.ContainsFunc(u.Entries, g.mustSync)
}

func (g *group) mustSync(e *pb.Entry) bool {
	if isConfChange(e) || g.n.cfg.MustSync == nil {
		return isConfChange(e)
	}
	h, data, err := decodeEntry(e.GetData())
	// A fragment of a large batch may begin anywhere in that.
	return err == nil && h.fragment.total == 0 && g.n.cfg.MustSync(data)
}

func isConfChange(e *pb.Entry) bool { return e.GetType() != pb.EntryNormal }

// stored handles the responses to an update that is durable.
func (g *group) stored(m *pb.Message) error {
	if m.Term != nil {
		g.savedTerm, g.savedVote = m.GetTerm(), m.GetVote()
	}
	if !raft.IsEmptySnap(m.GetSnapshot()) {
		if err := g.installed(m.GetSnapshot()); err != nil {
			return err
		}
	}
	g.written(m)
	return nil
}

// markLog marks the log as complete if nothing was written since the last tick. Later
// damage to its end is then reported, and not taken for an unfinished append.
func (n *Node) markLog() {
	written := n.log.Stats().BytesWritten
	if written == n.loggedBytes && !n.writing && !n.syncing && !n.noSpace {
		if err := n.log.Mark(); err != nil {
			n.fail(err)
		}
	}
	n.loggedBytes = written
}

// setNoSpace notes that the disk is full, or has room again. While it is full, this
// node refuses writes and serves reads, updates wait in their groups, and leadership
// goes to a voter whose disk has room.
func (n *Node) setNoSpace(full bool) {
	if full {
		n.spaceAt = n.now.Mono + spaceRetryTime
	}
	if full == n.noSpace {
		return
	}
	n.noSpace = full
	if !full {
		n.cfg.Log.Info("the disk takes writes again")
		return
	}
	n.cfg.Log.Error("writes are refused until the disk takes them", "because", n.refusal())
	for _, g := range n.groups {
		g.refuseAll()
		if g.isLeader() && !g.isSoleVoter() {
			g.transferLeadership()
		}
	}
}

// tick counts the ticks since the last turn. After a pause it counts only a few:
// the node was not there to hear its peers, and must not act on their silence.
func (n *Node) tick() {
	d := time.Duration(n.cfg.TickMs) * time.Millisecond
	if !n.ticking {
		n.ticking, n.lastTick = true, n.now.Mono
	}
	k := int((n.now.Mono - n.lastTick) / d)
	if k <= 0 {
		return
	}
	if n.lastTick += time.Duration(k) * d; k > ticksMax {
		n.cfg.Log.Debug("ticks dropped", "count", k-ticksMax)
		k = ticksMax
	}
	n.ticks, n.ticksBefore = n.ticks+uint64(k), n.ticks
	for range k {
		n.muteTicks = max(0, n.muteTicks-1)
		for _, g := range n.groups {
			g.tick()
		}
	}
	n.housekeep()
}

// every reports whether one tick in so many has just passed.
func (n *Node) every(ticks uint64) bool { return n.ticks/ticks != n.ticksBefore/ticks }

func (n *Node) wake() time.Duration {
	ticks := 1
	if n.isSteady() {
		ticks = min(n.cfg.HeartbeatTicks, ticksMax)
	}
	at := n.lastTick + time.Duration(ticks*n.cfg.TickMs)*time.Millisecond
	if n.isQuiescent() {
		at = n.now.Mono + quiescentWake
	}
	if next, ok := n.seekWake(); ok {
		at = min(at, next)
	}
	if n.alone && n.Number == 0 && !n.founding {
		at = min(at, n.aloneSince+n.cfg.AloneWait)
	}
	if n.releaseAt != 0 {
		at = min(at, n.releaseAt)
	}
	for _, g := range n.groups {
		if d, ok := g.deadlineWake(); ok {
			at = min(at, n.now.Mono+d)
		}
		if g.fastAt != 0 {
			at = min(at, g.fastAt)
		}
	}
	return at
}

// isSteady reports whether ticks now matter for heartbeats and election timeouts only.
func (n *Node) isSteady() bool {
	if n.muteTicks > 0 || n.stopping || n.noSpace || len(n.unauthenticated) > 0 || n.cfg.Sync == EverySec && n.log.Unsynced() {
		return false
	}
	for _, number := range n.order {
		if !n.peers[number].up() {
			return false
		}
	}
	for _, g := range n.groups {
		if g.lead == raft.None || g.elapsed > n.cfg.HeartbeatTicks || len(g.local) > 0 || len(g.large) > 0 || g.reads.inFlight != 0 || g.inFlightSnapshots() || g.transfer.done != nil {
			return false
		}
	}
	return true
}

// isQuiescent reports whether only requests of clients can make this node act.
func (n *Node) isQuiescent() bool {
	if len(n.peers) > 0 || len(n.unauthenticated) > 0 || n.noSpace || n.cfg.Sync == EverySec && n.log.Unsynced() {
		return false
	}
	for _, g := range n.groups {
		if !g.isSoleVoter() || !g.leaderReady() || g.inFlight != 0 || len(g.local) > 0 || len(g.large) > 0 || len(g.exports) > 0 || g.snapWanted {
			return false
		}
	}
	return true
}

// nextTurn runs f at the beginning of the next turn.
func (n *Node) nextTurn(f func()) { n.nextTurnFuncs = append(n.nextTurnFuncs, f) }

func (n *Node) runLater() {
	fs := n.nextTurnFuncs
	n.nextTurnFuncs = nil
	for _, f := range fs {
		f()
	}
}

// fail stops the node: Turn returns err.
func (n *Node) fail(err error) {
	if n.fatal == nil {
		n.fatal = err
	}
}

// housekeep does what is due once per tick.
func (n *Node) housekeep() {
	n.syncSometimes()
	n.markLog()
	if len(n.groups) == 0 {
		n.checkLinks()
		return
	}
	n.seekTick()
	n.readyTick()
	n.limitTail()
	for _, g := range n.groups {
		g.snapshotTick()
		g.reconcile()
		g.transferTick()
		g.stateCheckTick()
	}
	if n.every(asideTicks) {
		n.forgetAsides()
	}
	n.transferFromSlowDisk()
	if n.stopping {
		n.transferAllLeadership()
	}
	if n.removedAnywhere() && !n.forgot {
		n.forgot = true
		if err := n.saveMembers(); err != nil {
			n.cfg.Log.Error("the members of the cluster this node was removed from are still remembered", "err", err)
		}
	}
	if len(n.Lost) > 0 && !n.writing {
		n.forgetLost()
	}
	n.setPeers()
	n.chooseDelayable()
	n.announce()
	n.beginShard()
	n.checkLinks()
	n.clockTick()
	n.logTrouble()
}
