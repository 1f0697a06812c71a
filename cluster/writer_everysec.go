package cluster

import (
	"cmp"
	"time"

	pb "go.etcd.io/raft/v3/raftpb"
)

// These constants bound the data loss with appendfsync everysec, where a node confirms entries to the leader before
// they are on disk. Once the oldest unsynced entry is older than unsyncedAgeMax, further confirmations wait for an
// fsync, so a power loss affects only entries written within that time. A stalled disk therefore stops writes, while
// reads, heartbeats and elections continue, as with any slow disk (writer_slow_disk.go).
//
// A write is acknowledged when a majority has confirmed it. So if all machines lose power together, the lost writes
// were acknowledged within one second. unsyncedAgeMax is shorter than a second to allow for the network delay of the
// confirmations. A write whose confirmation is delayed for longer is acknowledged later, but was still written within
// that second.
const (
	syncPause      = 500 * time.Millisecond // the time from the first unsynced write to the start of the next fsync
	unsyncedAgeMax = 900 * time.Millisecond
)

// unsyncedWrites holds the times of the oldest log writes that have not been fsynced. Zero means that there are none.
type unsyncedWrites struct {
	oldestUnsyncedAt time.Duration // the oldest write that no running fsync covers
	oldestSyncingAt  time.Duration // the oldest write that the running fsync covers
	syncBeganAt      time.Duration // when the running fsync began; 0: no fsync is running
}

// noteUnsynced records the current time as the time of the oldest unsynced log write, unless an older write is already
// recorded.
func (w *writer) noteUnsynced() {
	w.latency.oldestUnsyncedAt = cmp.Or(w.latency.oldestUnsyncedAt, max(w.proc.now.Mono, 1))
}

// isSyncOverdue reports whether, with appendfsync everysec, the oldest unsynced write is older than unsyncedAgeMax.
// The node must then confirm no more entries until an fsync has finished.
func (w *writer) isSyncOverdue() bool {
	unsynced := &w.latency.unsyncedWrites
	oldest := cmp.Or(unsynced.oldestSyncingAt, unsynced.oldestUnsyncedAt)
	return w.cfg.Sync == EverySec && oldest != 0 && w.proc.now.Mono-oldest > unsyncedAgeMax
}

// syncPeriodically implements appendfsync everysec. It starts a background fsync of the log once syncPause has passed
// since the first unsynced write.
func (w *writer) syncPeriodically() {
	isBusy := w.syncing || w.writing
	if w.cfg.Sync != EverySec || isBusy || !w.store.log.Unsynced() {
		return
	}

	w.noteUnsynced() // records other than entries must reach the disk too
	unsynced := &w.latency.unsyncedWrites
	if w.proc.now.Mono-unsynced.oldestUnsyncedAt < syncPause {
		return
	}

	w.syncing = true
	// The time of the oldest unsynced write passes to the running fsync. In these fields, 0 means none.
	unsynced.oldestSyncingAt = unsynced.oldestUnsyncedAt
	unsynced.oldestUnsyncedAt = 0
	begin := max(w.cfg.Clock(), 1)
	unsynced.syncBeganAt = begin

	run, finishSync := w.store.log.StartSync()
	for _, g := range w.groups.all {
		g.syncingUpTo = g.lastWrittenIndex()
	}

	var err error
	w.cfg.Background(func() { err = run() }, func() {
		took := w.cfg.Clock() - begin
		unsynced.syncBeganAt = 0
		w.noteWriteTime(took)

		// A failure must not wait for a running write, whose own fsync could succeed although earlier data is lost.
		if err != nil {
			w.proc.fail(finishSync(err))
			return
		}

		w.afterWrite(func() {
			w.syncing = false
			unsynced.oldestSyncingAt = 0
			if err := finishSync(nil); err != nil {
				w.proc.fail(err)
				return
			}

			for _, g := range w.groups.all {
				g.durableIndex = max(g.durableIndex, g.syncingUpTo) // another sync may have gone further meanwhile
			}
			if w.latency.isMeanSlow || w.latency.mean == 0 { // else, a sync of much data says little about the disk
				w.noteSyncTime(took)
			}
		})
	})
}

// With appendfsync everysec or no, a node confirms entries that are not on its disk yet, so a power loss on all
// machines loses the recently acknowledged writes. But a node that is catching up receives entries that were
// acknowledged long ago, and may then replace a node that has them on disk. So it syncs such late entries before it
// confirms them. Entries do not count as late if the follower is only a moment behind the majority.

// lateEntries lets a follower detect late entries, which were committed long before it received them. The follower
// syncs late entries regardless of appendfsync.
type lateEntries struct {
	g *group

	lastIndex     uint64         // the index of the last entry that arrived late
	leaderCommits [2]heardCommit // the leader's commit index in the last two ticks that had an append, older first
}

type heardCommit struct{ tick, index uint64 }

// lateTicks is the longest pause between appends, in ticks, after which a follower still assumes that the committed
// entries in an append were committed only just now.
const lateTicks = 2

// termChanged forgets the commit indexes of the previous leader.
func (a *lateEntries) termChanged() { a.leaderCommits = [2]heardCommit{} }

// noteAppend checks whether the append m carries entries that were committed well before it arrived. It
// records them in a.lastIndex, so that they are synced regardless of appendfsync.
func (a *lateEntries) noteAppend(m *pb.Message) {
	if m.GetType() != pb.MsgApp {
		return
	}
	now := a.g.n.proc.ticks
	ents := m.GetEntries()
	if a.leaderCommits[1].tick != now {
		a.leaderCommits = [2]heardCommit{a.leaderCommits[1], {now, m.GetCommit()}}
	}
	if len(ents) == 0 || m.GetCommit() < ents[0].GetIndex() {
		return
	}
	// The committed entries are late unless an append of a recent earlier tick shows that they were not committed yet.
	if before := a.leaderCommits[0]; before.tick == 0 || now-before.tick > lateTicks ||
		ents[0].GetIndex() <= before.index {
		a.lastIndex = max(a.lastIndex, min(m.GetCommit(), ents[len(ents)-1].GetIndex()))
	}
}
