package cluster

import (
	"errors"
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

	isGivenUp atomic.Bool // writing the state fails from now on
}

var errGivenUp = errors.New("the data changed faster than it was copied, and the old values exceeded the memory " +
	"limit; raise maxmemory, or try again when there are fewer writes")

// backupPatienceFactor lengthens the pause that counts as progress for a backup, whose store takes the file in parts.
const backupPatienceFactor = 5

// openView freezes the state, together with the batches that are unfinished at the same entry.
func (g *group) openView(batches []partialBatch) (*view, error) {
	state, err := g.freeze(batches)
	if err != nil {
		return nil, err
	}
	v := &view{Snapshot: state, g: g, progress: newProgressWatch(g.n.proc.ticks)}
	if f, ok := state.(groupSnapshot); ok {
		state = f.Snapshot
	}
	v.measured, _ = state.(Measured)
	g.views = append(g.views, v)
	return v, nil
}

// WriteTo implements Snapshot.
func (v *view) WriteTo(w io.Writer) (int64, error) { return v.Snapshot.WriteTo(counter{w, v}) }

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
// the state to progress, on any goroutine. If the budget is used up all the same, those writes fail, and giveUp is
// called once unless it is nil.
func (s Serving) KeepView(state Measured, giveUp func()) (progress io.Writer, end func()) {
	g := s.group()
	if g == nil {
		return io.Discard, func() {}
	}
	v := &view{Snapshot: state, g: g, measured: state, isKept: true, giveUp: giveUp}
	v.progress = newProgressWatch(g.n.proc.ticks)
	g.views = append(g.views, v)
	return counter{io.Discard, v}, v.forget
}

// counter counts the bytes of a view that pass through it, and ends the work on a view that was given up.
type counter struct {
	to   io.Writer
	view *view
}

// Write passes a large value on in pieces, so that the view's progress is visible while that value is written.
func (c counter) Write(p []byte) (n int, err error) {
	for n < len(p) && err == nil {
		if c.view.isGivenUp.Load() {
			return n, errGivenUp
		}
		var wrote int
		wrote, err = c.to.Write(p[n:min(n+strideBytes, len(p))])
		c.view.written.Add(int64(wrote))
		n += wrote
	}
	return n, err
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

// demand returns the demand that the view makes if it is above its allowance, and whether its reader makes progress.
func (v *view) demand() (d demand, isAdvancing bool) {
	g, b, written := v.g, &v.g.backpressure, v.written.Load()
	b.advance(&v.progress, written-v.seen)
	v.seen = written
	d = demand{g.n.Number, forSnapshot, b.isWithin(v.progress.fastStride, 1)}
	switch f := v.file; {
	case v.isKept:
		d.cause = forExport
	case f == nil:
	case f.isBackup:
		d.cause = forBackup
		return d, !f.isRead() && b.isWithin(v.progress.stride, backupPatienceFactor*stallTimeouts)
	default:
		d.member, d.cause = g.readerOf(f)
	}
	return d, b.isWithin(v.progress.stride, stallTimeouts)
}

// readerOf returns the member that reads a file, or that will probably take a file which is still offered.
func (g *group) readerOf(file *viewFile) (member uint64, cause brakeCause) {
	member, cause = g.n.Number, forBackup
	for _, f := range g.catchUp.followers {
		switch {
		case f.transfer != nil && f.transfer.file == snapFile(file):
			return f.number, forCatchUp
		case f.transfer != nil || len(g.snapDone) > 0 || g.hasEntriesAfter(f.has) || !g.catchUp.isResponsive(f):
		case cause == forBackup || g.catchUp.keepsFailing(member): // a failing member must not fail a healthy member
			member, cause = f.number, forCatchUp
		}
	}
	return member, cause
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

// addDemandsOfViews adds the demands of the views that retain more than their allowance. It also ends the growth of a
// view that has used its whole budget, unless the brake does so.
func (b *backpressure) addDemandsOfViews() {
	g := b.g
	if len(g.views) == 0 {
		return
	}
	spare := b.memoryBudget()
	for _, v := range slices.Clone(g.views) {
		d, isAdvancing := v.demand()
		isAbove, isSpent := v.compareWithBudget(spare)
		demands := isAbove && isAdvancing && !v.isGivenUp.Load()
		switch {
		case !isSpent || demands && b.grantFor(d) >= paced:
			if demands {
				b.demands = append(b.demands, d)
			}
		case d.cause == forSnapshot: // without this snapshot, the log would grow until the disk is full
			b.pausesApply = g.lead != 0 && !b.quorumNeeds(g.n.Number)
		default:
			v.abandon()
		}
	}
}

// compareWithBudget reports whether a view holds more memory than its allowance, and more than its whole budget.
func (v *view) compareWithBudget(spare MemoryBudget) (isAbove, isSpent bool) {
	g := v.g
	used, budget := v.retained()-spare.Free, g.backpressure.viewBudget(spare)
	isAbove, isSpent = used > allowance(budget, v.share()), used > budget
	if f := v.file; f != nil && f == g.offered && !spare.Unlimited { // no follower accounts for the later entries yet
		used, budget = g.catchUp.bytesAfter(f.info.Index), g.catchUp.logBudget()
		isAbove, isSpent = isAbove || used > allowance(budget, v.share()), isSpent || used > budget
	}
	return isAbove, isSpent
}

// abandon makes the work on a view fail, so that its reader releases the old values.
func (v *view) abandon() {
	v.isGivenUp.Store(true)
	if v.file != nil {
		v.g.snapFailed = v.g.n.proc.ticks // an immediate new attempt would only cost CPU time
		v.g.giveUp(v.file)
		return
	}
	if v.forget(); v.giveUp != nil {
		v.giveUp()
	}
}
