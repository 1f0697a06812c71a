package cluster

import (
	"io"
	"slices"
	"sync/atomic"
)

// Measured is a Snapshot that reports its cost. Its WriteTo may be called several times, also concurrently, and writes
// the same bytes each time.
type Measured interface {
	Snapshot
	// Size estimates the bytes that WriteTo writes.
	Size() int64
	// Retained returns the bytes of old values that only stay in memory because the snapshot is not released. It is
	// called on the loop.
	Retained() int64
}

// view is a frozen state that is in use. The old values that it retains have a budget (backpressure.go).
type view struct {
	Snapshot
	g        *group
	measured Measured  // nil: its cost is unknown
	file     *viewFile // nil: it is written once
	isKept   bool      // by Serving.KeepView
	giveUp   func()    // of Serving.KeepView; may be nil

	written  atomic.Int64 // by all calls of WriteTo
	seen     int64        // written, at the last look
	progress progressWatch
}

// backupPatienceFactor lengthens the pause that counts as progress for a backup, whose store takes the file in parts.
const backupPatienceFactor = 5

// openView freezes the state, together with the batches that are unfinished at the same entry.
func (g *group) openView(batches []partialBatch) (*view, error) {
	state, err := g.freeze(batches)
	if err != nil {
		return nil, err
	}
	v := &view{Snapshot: state, g: g, progress: progressWatch{at: g.n.proc.ticks}}
	if f, ok := state.(groupSnapshot); ok {
		state = f.Snapshot
	}
	v.measured, _ = state.(Measured)
	g.views = append(g.views, v)
	return v, nil
}

// WriteTo implements Snapshot.
func (v *view) WriteTo(w io.Writer) (int64, error) { return v.Snapshot.WriteTo(counter{w, &v.written}) }

// Release implements Snapshot.
func (v *view) Release() {
	v.Snapshot.Release()
	v.forget()
}

func (v *view) forget() {
	v.g.views = slices.DeleteFunc(v.g.views, func(o *view) bool { return o == v })
}

// KeepView extends the budget of frozen states to one that the owner of the data group's state machine reads by itself:
// writes slow down when that state retains too much, until end is called. The owner writes the bytes that it makes of
// the state to progress, on any goroutine. giveUp, if not nil, is called once if the budget is used up and the owner
// makes no progress.
func (s Serving) KeepView(state Measured, giveUp func()) (progress io.Writer, end func()) {
	g := s.group()
	if g == nil {
		return io.Discard, func() {}
	}
	v := &view{Snapshot: state, g: g, measured: state, isKept: true, giveUp: giveUp}
	v.progress.at = g.n.proc.ticks
	g.views = append(g.views, v)
	return counter{io.Discard, &v.written}, v.forget
}

// counter counts the bytes that pass through it.
type counter struct {
	to    io.Writer
	bytes *atomic.Int64
}

func (c counter) Write(p []byte) (int, error) {
	c.bytes.Add(int64(len(p)))
	return c.to.Write(p)
}

func (v *view) retained() int64 {
	if v.measured == nil {
		return 0
	}
	return v.measured.Retained()
}

// share returns how much of the view's work is done, from 0 to 1.
func (v *view) share() float64 {
	first := 0.0
	if v.measured != nil {
		first = min(float64(v.seen)/float64(v.measured.Size()+1), 1)
	}
	switch f := v.file; {
	case f == nil:
		return first
	case f.info.FileBytes == 0:
		return first * sizingShare
	default:
		return sizingShare + (1-sizingShare)*float64(f.reached.Load())/float64(f.info.FileBytes)
	}
}

// isAdvancing reports whether the view's reader makes progress.
func (v *view) isAdvancing() bool {
	g, written := v.g, v.written.Load()
	v.progress.advance(written-v.seen, g.backpressure.stride(), g.n.proc.ticks)
	v.seen = written
	if f := v.file; f != nil && f.isBackup {
		return !f.isRead() && g.n.proc.ticks-v.progress.at <= backupPatienceFactor*g.backpressure.stallTicks()
	}
	return g.backpressure.isAdvancing(v.progress)
}

// viewBudget returns how many bytes of old values a view may retain, in addition to the free memory.
func (b *backpressure) viewBudget(s MemoryBudget) int64 {
	if b.g.n.cfg.InMemory {
		return s.Reserve / 2 // the log has the other half
	}
	return s.Reserve - s.Reserve/4
}

// retainedByViews returns the bytes of old values that all views retain. An older view retains those of newer ones.
func (b *backpressure) retainedByViews() (most int64) {
	for _, v := range b.g.views {
		most = max(most, v.retained())
	}
	return most
}

// isNeededByViews reports whether a view that makes progress retains more than it may. It gives up the transfers and
// backups that have used their budget and make no progress.
func (b *backpressure) isNeededByViews() (needed bool) {
	g := b.g
	if len(g.views) == 0 {
		return false
	}
	spare := b.memoryBudget()
	budget := b.viewBudget(spare)
	for _, v := range slices.Clone(g.views) {
		used := v.retained() - spare.Free
		switch f := v.file; {
		case v.isAdvancing():
			needed = needed || used > allowance(budget, 0, v.share())
			if f != nil && f == g.offered { // no follower accounts for the entries after it yet
				needed = needed || g.catchUp.bytesAfter(f.info.Index) > allowance(g.catchUp.logBudget(), 0, v.share())
			}
		case f != nil && used > budget:
			g.giveUp(f)
		case v.giveUp != nil && used > budget:
			v.forget()
			v.giveUp()
		}
	}
	return needed
}
