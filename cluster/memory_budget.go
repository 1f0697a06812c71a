package cluster

// MemoryBudget is the memory, in bytes, that a node may use for snapshots and for followers that are catching up.
type MemoryBudget struct {
	Reserve int64 // the memory that is set aside in addition to the data's limit
	Free    int64 // the unused part of the data's limit
	// Unlimited says that the data has no limit. Reserve is then only a guideline, for which writes never slow down.
	Unlimited bool
}

const reserveBytesDefault = 256 << 20

func (b *backpressure) memoryBudget() MemoryBudget {
	if b.g.n.cfg.Spare == nil {
		return MemoryBudget{Reserve: reserveBytesDefault, Unlimited: true}
	}
	return b.g.n.cfg.Spare()
}

// allowance returns how many bytes of its memory budget a background task, such as a snapshot, may use before writes
// are throttled. share is the task's progress, from 0 to 1. Half of the budget is available at once. Three eighths
// become available in proportion to the progress, so that writes slow down instead of stopping. The last eighth is
// reserved for the writes that are already in flight.
func allowance(budget int64, share float64) int64 {
	return budget/2 + int64(float64(budget/2-budget/8)*min(share, 1))
}

const (
	// Work makes progress if it advances by strideBytes within stallTimeouts election timeouts.
	strideBytes   = 256 << 10
	stallTimeouts = 4
	// Work is fast if it advances by fastStrides strides per election timeout: 16 MiB/s by default. Faster work saves up
	// to savedTimeouts election timeouts, so that one pause of a healthy node does not abort a long copy.
	fastStrides   = 32
	savedTimeouts = 3
)

// progressWatch tracks whether a background task, such as a snapshot transfer, is advancing, and whether it is fast. A
// new task counts as fast for one election timeout, so that a short pause of a healthy node does not get the task
// aborted.
type progressWatch struct {
	bytes     int64  // the bytes processed so far
	strideAt  uint64 // the tick at which the last stride was completed
	fastUntil uint64 // the last tick at which the task counts as fast without further progress
}

func (b *backpressure) newProgressWatch(tick uint64) progressWatch {
	return progressWatch{strideAt: tick, fastUntil: tick + uint64(b.g.n.cfg.ElectionTicks)}
}

// advance records that the task measured by w has processed the given number of additional bytes.
func (b *backpressure) advance(w *progressWatch, bytes int64) {
	now := b.g.n.proc.ticks
	timeout := uint64(b.g.n.cfg.ElectionTicks)
	completed := func(distance int64) int64 { return (w.bytes+bytes)/distance - w.bytes/distance }
	if completed(b.stride()) > 0 {
		w.strideAt = now
	}
	if earned := completed(fastStrides * b.stride()); earned > 0 {
		w.fastUntil = min(max(w.fastUntil, now)+uint64(earned)*timeout, now+savedTimeouts*timeout)
	}
	w.bytes += bytes
}

// stride returns the number of bytes by which a background task must advance to count as making progress. It is
// strideBytes, or less if Config.SnapshotBytes is very small.
func (b *backpressure) stride() int64 { return min(strideBytes, b.g.n.cfg.SnapshotBytes/4+1) }

// advancesWithin reports whether a background task has completed a stride within the given number of election timeouts.
func (b *backpressure) advancesWithin(w progressWatch, timeouts int) bool {
	return b.g.n.proc.ticks-w.strideAt <= uint64(timeouts*b.g.n.cfg.ElectionTicks)
}
