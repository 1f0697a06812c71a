package cluster

import (
	"io"
	"sync/atomic"
	"time"
)

const (
	// A snapshot pauses only while its old values take at most 1/snapshotPauseShare of their budget. Throttling begins
	// at half of the budget (bytesBeforeThrottling), so a snapshot is back at full speed well before that point.
	snapshotPauseShare = 4
	snapshotPauseMax   = 50 * time.Millisecond
)

// snapshotPauses leaves the disk to the log for up to a third of a snapshot's time. Each sync of the log otherwise
// waits for the snapshot's writes, and clients that wait for syncs keep only a quarter of their rate.
//
// The event loop requests every single pause, so a snapshot runs at full speed if the node is idle or has stopped.
type snapshotPauses struct {
	appliedBytes int64 // catchUp.appliedBytes when the event loop last considered a pause
	isRequested  atomic.Bool
}

// considerSnapshotPause asks the snapshot that is being written from v to pause if clients are writing, so that the
// log's fsyncs get the disk. The snapshot does not pause if it keeps too many overwritten values in memory, or if a
// peer waits for it.
func (b *backpressure) considerSnapshotPause(v *view, spareMemory MemoryBudget) {
	g := b.g
	hasWrites := g.catchUp.appliedBytes > v.pauses.appliedBytes
	v.pauses.appliedBytes = g.catchUp.appliedBytes

	hasRoom := v.retainedBytes() <= b.viewBudget(spareMemory)/snapshotPauseShare
	if hasWrites && hasRoom && !g.snapshots.isAwaited {
		v.pauses.isRequested.Store(true)
	}
}

// pausingWriter takes the requested pauses between two writes.
type pausingWriter struct {
	to        io.Writer
	pauses    *snapshotPauses
	cfg       *Config
	resumedAt time.Duration // when the last pause ended, or the snapshot began
}

// writer wraps the writer to, so that a snapshot takes the requested pauses. If the node cannot sleep, as in a
// simulation, the writer is returned unchanged.
func (r *snapshotPauses) writer(to io.Writer, cfg *Config) io.Writer {
	if cfg.Sleep == nil || cfg.Clock == nil {
		return to
	}
	return &pausingWriter{to: to, pauses: r, cfg: cfg, resumedAt: cfg.Clock()}
}

// Write passes p on. If a pause is requested, Write first sleeps for half of the time since the last pause, but at most
// for snapshotPauseMax.
func (w *pausingWriter) Write(p []byte) (int, error) {
	if w.pauses.isRequested.Swap(false) {
		worked := w.cfg.Clock() - w.resumedAt
		w.cfg.Sleep(min(worked/2, snapshotPauseMax))
		w.resumedAt = w.cfg.Clock()
	}
	return w.to.Write(p)
}
