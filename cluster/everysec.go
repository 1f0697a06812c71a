package cluster

import (
	"cmp"
	"time"
)

// With appendfsync everysec, a node confirms entries before they are on disk. A power loss takes only entries written
// within unsyncedAgeMax: once the oldest unsynced entry is older, further confirmations wait for an fsync. So a stalled
// disk stops writes, while reads, heartbeats and elections continue, as with any slow disk (slowdisk.go).
//
// A write is acknowledged when a majority has confirmed it, so what all machines lose together was acknowledged within
// a second: the rest of it is for the way of the confirmations. If the network holds one up for longer, its write is
// acknowledged later, and is still among those that were written in that second.
const (
	syncPause      = 500 * time.Millisecond // from the first entry that is not on disk to the next sync
	unsyncedAgeMax = 900 * time.Millisecond
)

// unsyncedSince holds the times of the oldest log writes that have not been fsynced. Zero means that there are none.
type unsyncedSince struct {
	since   time.Duration // written after the present sync has begun, if there is one
	syncing time.Duration // before that
	began   time.Duration // the present sync; 0: there is none
}

// noteUnsynced notes that there is something to sync.
func (w *writer) noteUnsynced() { w.latency.since = cmp.Or(w.latency.since, max(w.proc.now.Mono, 1)) }

// isSyncOverdue reports whether no entry may be confirmed before a sync.
func (w *writer) isSyncOverdue() bool {
	a := &w.latency.unsyncedSince
	oldest := cmp.Or(a.syncing, a.since)
	return w.cfg.Sync == EverySec && oldest != 0 && w.proc.now.Mono-oldest > unsyncedAgeMax
}

// syncSometimes syncs the log in the background, some time after the first write that needs that.
func (w *writer) syncSometimes() {
	if w.cfg.Sync != EverySec || w.syncing || w.writing || !w.store.log.Unsynced() {
		return
	}
	w.noteUnsynced() // also what is no entry has to be on disk some time
	a := &w.latency.unsyncedSince
	if w.proc.now.Mono-a.since < syncPause {
		return
	}
	w.syncing, a.since, a.syncing = true, 0, a.since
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
			w.syncing, a.syncing = false, 0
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
