package cluster

import (
	"io"
	"sync/atomic"
	"time"
)

const (
	// A snapshot rests only while its old values take at most 1/restShare of their budget. Throttling begins at half of
	// the budget (allowance), so a snapshot is back at full speed well before that point.
	restShare = 4
	restMax   = 50 * time.Millisecond
)

// snapshotRests leaves the disk to the log for up to a third of a snapshot's time. Each sync of the log otherwise waits
// for the snapshot's writes, and clients that wait for syncs keep only a quarter of their rate.
//
// The event loop requests every single rest, so a snapshot runs at full speed if the node is idle or has stopped.
type snapshotRests struct {
	appliedBytes int64 // catchUp.appliedBytes when the event loop last considered a rest
	isRequested  atomic.Bool
}

// considerRest asks a snapshot to rest if clients are writing, unless the memory bound or a waiting peer comes first.
func (b *backpressure) considerRest(v *view, spare MemoryBudget) {
	g := b.g
	hasWrites := g.catchUp.appliedBytes > v.rests.appliedBytes
	v.rests.appliedBytes = g.catchUp.appliedBytes

	hasRoom := v.retained() <= b.viewBudget(spare)/restShare
	if hasWrites && hasRoom && !g.snapshots.isAwaited {
		v.rests.isRequested.Store(true)
	}
}

// restingWriter takes the requested rests between two writes.
type restingWriter struct {
	to       io.Writer
	rests    *snapshotRests
	cfg      *Config
	restedAt time.Duration // when the last rest ended, or the snapshot began
}

// writer adds the requested rests to a writer, unless the node cannot sleep, as in a simulation.
func (r *snapshotRests) writer(to io.Writer, cfg *Config) io.Writer {
	if cfg.Sleep == nil || cfg.Clock == nil {
		return to
	}
	return &restingWriter{to: to, rests: r, cfg: cfg, restedAt: cfg.Clock()}
}

func (w *restingWriter) Write(p []byte) (int, error) {
	if w.rests.isRequested.Swap(false) {
		worked := w.cfg.Clock() - w.restedAt
		w.cfg.Sleep(min(worked/2, restMax))
		w.restedAt = w.cfg.Clock()
	}
	return w.to.Write(p)
}
