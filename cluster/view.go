package cluster

import (
	"errors"
	"io"
	"slices"
	"sync/atomic"
)

// Measured is a Snapshot that reports its size and the memory that it retains. Its WriteTo may be called several
// times, also concurrently, and writes the same bytes each time.
type Measured interface {
	Snapshot
	// Size estimates the bytes that WriteTo writes.
	Size() int64
	// Retained returns the bytes of old values that only stay in memory because the snapshot is not released. It is
	// called on the loop.
	Retained() int64
}

// frozenViews lists the frozen states of a group that are being read, so that their memory can be limited.
type frozenViews struct {
	g *group

	all []*view // oldest first
}

// view is a copy-on-write image of a group's state that a snapshot, a backup or an export is reading. The view keeps
// overwritten values alive, and that memory has a budget (backpressure.go).
type view struct {
	Snapshot
	g        *group
	measured Measured  // nil if the snapshot does not report its memory use
	file     *viewFile // the virtual file that reads the view; nil if the view is written only once
	isKept   bool      // the view was registered by Serving.KeepView
	giveUp   func()    // the callback passed to Serving.KeepView; may be nil

	written  atomic.Int64 // the total bytes that all calls of WriteTo have written
	seen     int64        // the value of written when the progress was last checked
	progress progressWatch
	attempt  *copyAttempt

	isGivenUp atomic.Bool // the reader was aborted, so WriteTo fails from now on
}

var errGivenUp = errors.New("the data changed faster than it was copied, and the old values exceeded the memory " +
	"limit; raise maxmemory, or try again when there are fewer writes")

// backupPatienceFactor multiplies the time for which a backup may pause before it counts as stalled. Backups pause
// longer than other readers, because their storage takes the file in parts.
const backupPatienceFactor = 5

// open takes a copy-on-write image of the group's state, and tracks the memory that the image retains. batches are
// the fragmented batches that are incomplete at the same log index.
func (vs *frozenViews) open(batches []partialBatch) (*view, error) {
	g := vs.g
	state, err := g.freeze(batches)
	if err != nil {
		return nil, err
	}
	v := &view{Snapshot: state, g: g, attempt: &copyAttempt{}, progress: g.backpressure.newProgressWatch(g.n.proc.ticks)}
	if f, ok := state.(groupSnapshot); ok {
		state = f.Snapshot
	}
	v.measured, _ = state.(Measured)
	vs.all = append(vs.all, v)
	return v, nil
}

// keep tracks the memory of a state that the caller of Serving.KeepView has frozen.
func (vs *frozenViews) keep(state Measured, giveUp func()) *view {
	g := vs.g
	v := &view{Snapshot: state, g: g, measured: state, isKept: true, giveUp: giveUp, attempt: &copyAttempt{}}
	v.progress = g.backpressure.newProgressWatch(g.n.proc.ticks)
	vs.all = append(vs.all, v)
	return v
}

func (vs *frozenViews) remove(v *view) {
	vs.all = slices.DeleteFunc(vs.all, func(o *view) bool { return o == v })
}

// WriteTo implements Snapshot by writing the underlying snapshot to w and counting the bytes written.
func (v *view) WriteTo(w io.Writer) (int64, error) { return v.Snapshot.WriteTo(counter{w, v}) }

// Release implements Snapshot by releasing the underlying snapshot and unregistering the view.
func (v *view) Release() {
	v.Snapshot.Release()
	v.forget()
}

func (v *view) forget() {
	v.g.views.remove(v)
}

// KeepView puts a frozen state that the caller reads by itself, as for SAVE, under the memory budget for snapshots.
// Until the caller calls end, client writes are throttled whenever that state retains too many old values.
//
// The caller reports its progress by writing its output to progress, on any goroutine. If the budget is exceeded
// despite the throttling, writes to progress fail, and giveUp is called once unless it is nil.
func (s Serving) KeepView(state Measured, giveUp func()) (progress io.Writer, end func()) {
	g := s.group()
	if g == nil {
		return io.Discard, func() {}
	}
	v := g.views.keep(state, giveUp)
	return counter{io.Discard, v}, v.forget
}

// counter is an io.Writer that counts the bytes written from a frozen state, to measure the reader's progress. Its
// writes fail once the view has been abandoned for using too much memory.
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

// share returns the fraction of the frozen state that its reader has processed, from 0 to 1.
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

// demand returns the request to throttle writes that applies if this frozen state retains too much memory. isAdvancing
// reports whether the state's reader is making progress.
func (v *view) demand() (d demand, isAdvancing bool) {
	g := v.g
	b := &v.g.backpressure
	written := v.written.Load()
	b.advance(&v.progress, written-v.seen)
	v.seen = written
	d = b.newDemand(g.n.Number, forSnapshot, v.progress, v.attempt)
	switch f := v.file; {
	case v.isKept:
		d.cause = forExport
	case f == nil:
	case f.isBackup:
		d.cause = forBackup
		return d, !f.isRead() && b.advancesWithin(v.progress, backupPatienceFactor*stallTimeouts)
	default:
		d.member, d.cause = g.readerOf(f)
	}
	return d, b.advancesWithin(v.progress, stallTimeouts)
}

// readerOf returns the member that is charged for throttling writes while an in-memory snapshot file is read, and the
// cause. That member is the follower that is receiving the file or will probably receive it. If there is no such
// follower, the file counts as this node's backup.
func (g *group) readerOf(file *viewFile) (member uint64, cause brakeCause) {
	member, cause = g.n.Number, forBackup
	for _, f := range g.catchUp.followers {
		switch {
		case f.transfer != nil && f.transfer.file == snapFile(file):
			return f.number, forCatchUp
		case f.transfer != nil || len(g.snapshots.waiters) > 0 || g.hasEntriesAfter(f.has) || !g.catchUp.isResponsive(f):
		case cause == forBackup || g.catchUp.keepsFailing(member): // a failing member must not fail a healthy member
			member, cause = f.number, forCatchUp
		}
	}
	return member, cause
}

// viewBudget returns how many bytes of overwritten values a snapshot in progress may keep alive, in addition to the
// free memory s.Free.
func (b *backpressure) viewBudget(s MemoryBudget) int64 {
	if b.g.n.cfg.InMemory {
		return s.Reserve / 2 // the log has the other half
	}
	return s.Reserve - s.Reserve/4
}

// retainedByViews returns the bytes of overwritten values that the group's frozen states keep alive. The result is the
// maximum and not the sum, because an older state also retains the values that newer states retain.
func (b *backpressure) retainedByViews() (most int64) {
	for _, v := range b.g.views.all {
		most = max(most, v.retained())
	}
	return most
}

// addDemandsOfViews requests write throttling for each frozen state that retains more memory than allowed. If a state
// has used its whole budget and throttling cannot bound it, its reader is aborted. A snapshot for log compaction is
// never aborted; the node pauses applying entries instead, if the quorum can do without it.
func (b *backpressure) addDemandsOfViews() {
	g := b.g
	if len(g.views.all) == 0 {
		return
	}
	spare := b.memoryBudget()
	for _, v := range slices.Clone(g.views.all) {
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

// compareWithBudget checks the memory that a frozen state retains. isAbove means that the memory exceeds the threshold
// for throttling writes (see allowance). isSpent means that it exceeds the whole budget.
func (v *view) compareWithBudget(spare MemoryBudget) (isAbove, isSpent bool) {
	g := v.g
	used, budget := v.retained()-spare.Free, g.backpressure.viewBudget(spare)
	isAbove = used > allowance(budget, v.share())
	isSpent = used > budget
	if f := v.file; f != nil && f == g.snapshots.offered && !spare.Unlimited { // no follower accounts for the later entries yet
		used, budget = g.catchUp.bytesAfter(f.info.Index), g.catchUp.logBudget()
		isAbove = isAbove || used > allowance(budget, v.share())
		isSpent = isSpent || used > budget
	}
	return isAbove, isSpent
}

// abandon aborts the snapshot, backup or export that reads this frozen state, so that the retained old values are
// released.
func (v *view) abandon() {
	v.isGivenUp.Store(true)
	if v.file != nil {
		v.g.snapshots.giveUp(v.file)
		return
	}
	v.forget()
	if v.giveUp != nil {
		v.giveUp()
	}
}
