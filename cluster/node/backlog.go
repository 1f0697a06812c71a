package node

import (
	"fmt"
	"iter"
	"runtime"
	"runtime/debug"
	"time"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/resp"
)

// backlog queues committed entries while the engine is busy with a slow entry, such as a long script.
//
// The engine applies entries in a coroutine, which can be suspended in the middle of an entry. The event loop then
// handles heartbeats, elections and new clients, and resumes the entry in its next iterations. Package cluster already
// counts the queued entries as applied, so members and leaders can change while a script runs.
//
//   - M1 While the machine is behind (an entry is suspended, or the backlog is not empty), no
//     client reads keys, and the state is frozen only between two entries (BeforeEntry). Reads that were confirmed
//     wait in the backlog, too: each runs after the entries that it must see.
//   - M2 When an entry is suspended depends on this node's clock, and shows in nothing but times.
type backlog struct {
	queuedWork  []backlogItem
	queuedBytes int

	// unloaded is set while the state has been freed to make room for a snapshot (see Unload).
	unloaded bool

	entry           cluster.Entry // the entry that the coroutine is applying
	isApplyingEntry bool          // the coroutine has started an entry and has not finished it
	wasSuspended    bool          // the current entry has been suspended at least once
	resume          func() (struct{}, bool)
	stopCoroutine   func()
	yield           func(struct{}) bool
	err             error // the error from applying the entry that finished last
	// sliceBeganAt is the start of the current time slice, measured at the engine's first pause point. It is 0 before
	// that point.
	sliceBeganAt    time.Duration
	shouldSuspend   func() bool // overrides when to suspend an entry (CoreOptions.Pause)
	longScriptSteps int         // steps after which a script counts as long (CoreOptions.ScriptSteps)

	verdicts
}

// backlogItem is one queued piece of work: a committed entry, a group of confirmed reads, or a callback. It runs after
// all earlier items have finished.
type backlogItem struct {
	cluster.Entry
	readTicket uint64 // if not 0, identifies the confirmed reads to run
	run        func() // if not nil, a callback to run between two entries
}

const (
	// sliceMax is how long one iteration of the event loop applies a slow entry before it suspends the entry. Between
	// two operations of an entry, the longer limit sliceBetweenOpsMax applies, because most operations are quick.
	sliceMax           = 5 * time.Millisecond
	sliceBetweenOpsMax = 25 * time.Millisecond

	// quickCommands is the number of quick commands that the engine runs before the node reads the clock to decide
	// whether to suspend the entry.
	quickCommands = 256

	// backlogMax limits the bytes of committed entries in the backlog. Further entries wait in the Raft log. A node
	// with little memory has a lower limit (backlogLimit).
	backlogMax = 64 << 20
)

// isBehind reports whether the engine's state lags behind the index that package cluster counts as applied: an entry
// is unfinished, work is queued, or the state is unloaded.
func (b *backlog) isBehind() bool { return b.isApplyingEntry || len(b.queuedWork) > 0 || b.unloaded }

// isBacklogFull reports whether package cluster should stop delivering committed entries. The size limit is ignored
// while a long script awaits the decision to keep or kill it, because that decision arrives in a later entry.
func (m *machine) isBacklogFull() bool {
	return m.queuedBytes > 0 && !m.hasUndecidedWork && int64(m.queuedBytes) > m.backlogLimit()
}

// queueEntries appends committed entries to the backlog. A decision to keep or kill a long script is recorded at once,
// because the suspended entry may be waiting for that decision.
func (b *backlog) queueEntries(entries []cluster.Entry) {
	for i := range entries {
		b.queuedWork = append(b.queuedWork, backlogItem{Entry: entries[i]})
		b.queuedBytes += len(entries[i].Data) + queuedEntryOverhead
		b.noteVerdictIn(entries[i].Data)
	}
}

// queuedEntryOverhead is the approximate memory overhead of a queued entry, in addition to its data.
const queuedEntryOverhead = 128

// beginSlice starts a new time slice for applying entries. The next call of isSliceOver sets its start time.
func (b *backlog) beginSlice() { b.sliceBeganAt = 0 }

// beginEntry starts to apply e in the coroutine. It returns when the entry is finished or suspended.
func (m *machine) beginEntry(e cluster.Entry) error {
	if m.resume == nil {
		m.resume, m.stopCoroutine = iter.Pull(m.runCoroutine)
	}
	m.entry, m.isApplyingEntry = e, true
	if m.beforeEntry != nil && e.Index != indexBuildEntry.Index {
		m.beforeEntry(&m.entry)
	}
	return m.resumeEntry()
}

// resumeEntry resumes the coroutine until it has applied the entry, or is suspended.
func (m *machine) resumeEntry() error {
	m.resume()
	err := m.err
	m.err = nil
	return err
}

// runCoroutine is the body of the coroutine that applies entries. It yields to the event loop after each entry, and
// whenever an entry is suspended.
func (m *machine) runCoroutine(yield func(struct{}) bool) {
	defer func() {
		r := recover()
		// The panic value entryAbandoned only unwinds a suspended entry, and is not a failure.
		if r != nil && r != (entryAbandoned{}) && m.entry.Index != indexBuildEntry.Index {
			_, command := m.engine.Running()
			m.watchdog.panicked(command)
		}

		switch r := r.(type) {
		case nil, entryAbandoned:
		// The panic is raised again on the event loop, which would lose the coroutine's stack trace.
		case runtime.Error:
			panic(fmt.Errorf("%w\n%s", r, debug.Stack()))
		default:
			panic(r)
		}
	}()

	m.yield = yield
	m.hookEngine()
	for more := true; more; more = yield(struct{}{}) {
		// indexBuildEntry is not a log entry, but a placeholder that continues the build of a search index.
		if m.entry.Index == indexBuildEntry.Index {
			m.continueBuild()
		} else {
			m.watchdog.begin(&m.entry)
			m.err = m.applyNow(&m.entry)
			m.watchdog.end()
		}

		size := len(m.entry.Data)
		m.entry, m.isApplyingEntry = cluster.Entry{}, false
		m.defragmentation.afterEntry(m.engine, size) // A panic here must not be blamed on the entry.
		if m.wasSuspended {
			m.wasSuspended = false
			m.core.server.EntryDone()
		}
	}
}

// hookEngine installs the callbacks with which the engine suspends a slow entry and asks whether to keep or kill a
// long script.
func (m *machine) hookEngine() {
	commandsPerCheck := quickCommands
	if m.shouldSuspend != nil {
		commandsPerCheck = 1 // The hook replaces the clock, and is asked after every command.
	}
	m.engine.OnPause(commandsPerCheck, m.suspendIfSliceOver)
	m.engine.OnLong(m.longScriptSteps, m.askVerdict)
}

// entryAbandoned is the panic value that unwinds the coroutine's stack when a suspended entry is abandoned.
type entryAbandoned struct{}

// suspendIfSliceOver suspends the entry that is being applied if its time slice is used up.
func (m *machine) suspendIfSliceOver(isBetweenOps bool) {
	if m.isSliceOver(isBetweenOps) {
		m.suspend(isBetweenOps)
	}
}

// suspend yields to the event loop in the middle of the current entry, and returns when the loop resumes the entry.
// isBetweenOps is true between two operations of the entry. If the coroutine is stopped instead of resumed, suspend
// panics to unwind the entry.
func (m *machine) suspend(isBetweenOps bool) {
	var localBatch *resp.Batch
	if m.entry.Own != nil {
		if p, isBatch := m.entry.Own.Proposer.(*proposer); isBatch {
			localBatch = p.batch
		}
	}
	m.wasSuspended = true
	_, command := m.engine.Running()
	m.watchdog.suspended(command, !m.canResume())
	m.core.server.Suspend(localBatch, isBetweenOps)
	if !m.yield(struct{}{}) {
		panic(entryAbandoned{})
	}
	m.core.server.Resume()
}

// isSliceOver reports whether the current time slice is used up, so that the entry should yield to the event loop. The
// slice is measured from the first call.
func (m *machine) isSliceOver(isBetweenOps bool) bool {
	if m.shouldSuspend != nil {
		return m.shouldSuspend()
	}
	if m.core.clock.read == nil {
		return false
	}
	now := m.core.clock.read()
	limit := sliceMax
	if isBetweenOps {
		limit = sliceBetweenOpsMax
	}
	if m.sliceBeganAt == 0 {
		m.sliceBeganAt = now
	}
	return now-m.sliceBeganAt > limit
}

// catchUp resumes the suspended entry and then processes the backlog, for at most one time slice. REQUIRES:
// m.isBehind().
func (m *machine) catchUp() error {
	if m.unloaded || !m.canResume() {
		return nil
	}

	m.beginSlice()
	defer m.addApplyTime(m.core.clock.Now())
	if m.isApplyingEntry {
		if err := m.resumeEntry(); err != nil {
			return err
		}
	}

	for !m.isApplyingEntry && len(m.queuedWork) > 0 {
		next := m.queuedWork[0]
		m.queuedWork[0] = backlogItem{}
		m.queuedWork = m.queuedWork[1:]
		switch {
		case next.readTicket != 0:
			m.core.server.ReadsReady(next.readTicket)
			continue
		case next.run != nil:
			next.run()
			continue
		}

		// The decision to keep or kill a long script (its verdict) follows that script in the log, so every recorded
		// verdict is eventually dropped here.
		m.forgetVerdictsUpTo(next.Index - 1)
		m.queuedBytes -= len(next.Data) + queuedEntryOverhead
		if err := m.beginEntry(next.Entry); err != nil {
			return err
		}
	}

	if !m.isBehind() {
		m.queuedWork = nil
		m.kill = killRequest{}
		m.core.server.CaughtUp()
	}
	return nil
}

// runBetweenEntries runs f between two entries, after all entries delivered so far have been applied. If none is
// pending, f runs at once.
func (m *machine) runBetweenEntries(f func()) {
	if m.isBehind() {
		m.queuedWork = append(m.queuedWork, backlogItem{run: f})
		return
	}
	f()
}

// readsReady runs the reads identified by ticket, whose read index has been confirmed. If the engine is behind, the
// reads are queued after the pending entries, because they could otherwise miss acknowledged writes (invariant M1 of
// backlog).
func (m *machine) readsReady(ticket uint64) {
	if m.isBehind() {
		m.queuedWork = append(m.queuedWork, backlogItem{readTicket: ticket})
		return
	}
	m.core.server.ReadsReady(ticket)
}

// endCoroutine terminates the coroutine that applies entries, even if an entry is suspended.
func (m *machine) endCoroutine() {
	if m.stopCoroutine != nil {
		m.stopCoroutine()
		m.watchdog.end()
	}
}

// dropBacklog discards the suspended entry and the backlog when a snapshot that includes those entries replaces the
// state. Their clients are told that the outcome is unknown, and queued reads run.
func (m *machine) dropBacklog() {
	m.endCoroutine()
	wasBehind := m.isBehind()
	suspended := m.entry
	items := m.queuedWork
	m.backlog = backlog{shouldSuspend: m.shouldSuspend, longScriptSteps: m.longScriptSteps}
	if !wasBehind {
		return
	}

	m.core.server.Abandon()
	failAsUncertain(&suspended)
	for i := range items {
		if item := &items[i]; item.readTicket != 0 {
			m.core.server.ReadsReady(item.readTicket)
		} else {
			failAsUncertain(&item.Entry)
		}
	}
	m.core.server.CaughtUp()
}

// failAsUncertain tells the proposer of e that the outcome is unknown, if the proposer is in this process and still
// waits.
func failAsUncertain(e *cluster.Entry) {
	if e.Own != nil {
		e.Own.Proposer.Failed(cluster.ErrUncertain)
	}
}
