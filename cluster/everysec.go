package cluster

import (
	"cmp"
	"time"
)

// These constants bound the data loss with appendfsync everysec, where a node confirms entries to the leader before
// they are on disk. Once the oldest unsynced entry is older than unsyncedAgeMax, further confirmations wait for an
// fsync, so a power loss affects only entries written within that time. A stalled disk therefore stops writes, while
// reads, heartbeats and elections continue, as with any slow disk (slowdisk.go).
//
// A write is acknowledged when a majority has confirmed it. So if all machines lose power together, the lost writes
// were acknowledged within one second. unsyncedAgeMax is shorter than a second to allow for the network delay of the
// confirmations. A write whose confirmation is delayed for longer is acknowledged later, but was still written within
// that second.
const (
	syncPause      = 500 * time.Millisecond // the time from the first unsynced write to the start of the next fsync
	unsyncedAgeMax = 900 * time.Millisecond
)

// unsyncedSince holds the times of the oldest log writes that have not been fsynced. Zero means that there are none.
type unsyncedSince struct {
	since   time.Duration // the oldest write that no running fsync covers
	syncing time.Duration // the oldest write that the running fsync covers
	began   time.Duration // when the running fsync began; 0: no fsync is running
}

// noteUnsynced records the current time as the time of the oldest unsynced log write, unless an older write is already
// recorded.
func (w *writer) noteUnsynced() { w.latency.since = cmp.Or(w.latency.since, max(w.proc.now.Mono, 1)) }

// isSyncOverdue reports whether, with appendfsync everysec, the oldest unsynced write is older than unsyncedAgeMax.
// The node must then confirm no more entries until an fsync has finished.
func (w *writer) isSyncOverdue() bool {
	a := &w.latency.unsyncedSince
	oldest := cmp.Or(a.syncing, a.since)
	return w.cfg.Sync == EverySec && oldest != 0 && w.proc.now.Mono-oldest > unsyncedAgeMax
}

// syncPeriodically implements appendfsync everysec. It starts a background fsync of the log once syncPause has passed
// since the first unsynced write.
func (w *writer) syncPeriodically() {
	if w.cfg.Sync != EverySec || w.syncing || w.writing || !w.store.log.Unsynced() {
		return
	}
	w.noteUnsynced() // records other than entries must reach the disk too
	a := &w.latency.unsyncedSince
	if w.proc.now.Mono-a.since < syncPause {
		return
	}
	w.syncing = true
	a.syncing = a.since
	a.since = 0
	begin := max(w.cfg.Clock(), 1)
	a.began = begin
	run, done := w.store.log.StartSync()
	for _, g := range w.groups.all {
		g.syncingUpTo = g.lastWritten()
	}
	var err error
	w.cfg.Background(func() { err = run() }, func() {
		took := w.cfg.Clock() - begin
		a.began = 0
		w.tookWrite(took)
		w.afterWrite(func() {
			w.syncing = false
			a.syncing = 0
			if err := done(err); err != nil {
				w.proc.fail(err)
				return
			}
			for _, g := range w.groups.all {
				g.durable = max(g.durable, g.syncingUpTo) // another sync may have gone further meanwhile
			}
			if w.latency.slow || w.latency.mean == 0 { // else, a sync of much data says little about the disk
				w.tookSync(took)
			}
		})
	})
}
