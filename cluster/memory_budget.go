package cluster

// MemoryBudget is the memory, in bytes, that a node may use for snapshots and for followers that are catching up.
type MemoryBudget struct {
	Reserve int64 // beyond the limit of the data
	Free    int64 // by which the data is below its limit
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

// allowance returns how much of its budget some work may use before it asks for slower writes. share is the part of
// the work that is done, from 0 to 1. The first half of the budget is free. The rest is handed out in proportion to the
// progress, so that writes slow down and do not stop, except for an eighth for the writes that are already under way.
func allowance(budget int64, share float64) int64 {
	return budget/2 + int64(float64(budget/2-budget/8)*min(share, 1))
}

const (
	// Work makes progress if it advances by strideBytes within stallTimeouts election timeouts.
	strideBytes   = 256 << 10
	stallTimeouts = 4
	// Work is fast if it advances by fastStrides strides within one election timeout: 16 MiB/s by default.
	fastStrides = 32
)

// progressWatch measures the speed of some work, such as a snapshot transfer. New work counts as fast for one election
// timeout, so that a short pause of a healthy node does not end that node's work.
type progressWatch struct{ stride, fastStride milestone }

// milestone records when some work has last advanced by a fixed number of bytes.
type milestone struct {
	bytes int64  // since then
	at    uint64 // the tick
}

func newProgressWatch(tick uint64) progressWatch {
	return progressWatch{milestone{at: tick}, milestone{at: tick}}
}

func (m *milestone) advance(bytes, distance int64, tick uint64) {
	if m.bytes += bytes; m.bytes >= distance {
		m.bytes, m.at = 0, tick
	}
}

// advance notes that the work of a progressWatch has handled more bytes.
func (b *backpressure) advance(w *progressWatch, bytes int64) {
	w.stride.advance(bytes, b.stride(), b.g.n.proc.ticks)
	w.fastStride.advance(bytes, fastStrides*b.stride(), b.g.n.proc.ticks)
}

// stride is strideBytes, or less if the log is configured to be tiny.
func (b *backpressure) stride() int64 { return min(strideBytes, b.g.n.cfg.SnapshotBytes/4+1) }

// isWithin reports whether a milestone was reached within a number of election timeouts.
func (b *backpressure) isWithin(m milestone, timeouts int) bool {
	return b.g.n.proc.ticks-m.at <= uint64(timeouts*b.g.n.cfg.ElectionTicks)
}
