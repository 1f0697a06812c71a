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

// An entry may take long: a script runs as long as it needs. The engine applies entries in a
// coroutine, so that the loop can go on in the middle of one, with heartbeats, elections and new
// clients. The next turns resume it. What is committed meanwhile waits in the backlog, though
// package cluster takes it for applied. So members and leaders change while a script runs.
//
//   - M1 While the machine is behind (an entry is suspended, or the backlog is not empty), no
//     client reads keys, and the state is frozen only between two entries (BeforeEntry). Reads that were confirmed
//     wait in the backlog, too: each runs after the entries that it must see.
//   - M2 When an entry is suspended depends on this node's clock, and shows in nothing but times.
type backlog struct {
	items []backlogItem
	size  int

	unloaded bool // the machine has no state, and waits for that of a snapshot (unload.go)

	entry     cluster.Entry // the one in the coroutine
	running   bool          // there is one
	suspended bool          // it was suspended once
	resume    func() (struct{}, bool)
	unwind    func()
	yield     func(struct{}) bool
	err       error         // of the entry that has ended
	since     time.Duration // when the slice began, as seen by its first pause; 0: it had none
	mustStop  func() bool   // CoreOptions.Pause
	budget    int           // CoreOptions.ScriptSteps

	verdicts
}

// backlogItem is an entry, or what may run when all before it is applied.
type backlogItem struct {
	cluster.Entry
	ticket uint64 // of reads
	run    func() // between two entries
}

const (
	// sliceMax is for how long a turn applies an entry that takes long. An operation that has ended
	// lets the next ones follow for longer, since usually they are quick.
	sliceMax     = 5 * time.Millisecond
	quickRunsMax = 25 * time.Millisecond

	// quickCommands is how many of them run before the clock is read.
	quickCommands = 256

	// backlogMax is how many bytes of entries may wait here. The others wait in the log.
	backlogMax = 64 << 20
)

// isBehind reports whether the engine has not finished what package cluster takes for applied.
func (b *backlog) isBehind() bool { return b.running || len(b.items) > 0 || b.unloaded }

// isFull reports whether no more entries are wanted for now. A verdict that is waited for is.
func (b *backlog) isFull() bool { return b.size > backlogMax && !b.isLong }

func (b *backlog) add(run []cluster.Entry) {
	for i := range run {
		b.items = append(b.items, backlogItem{Entry: run[i]})
		b.size += len(run[i].Data) + entryBytes
		b.note(run[i].Data)
	}
}

// entryBytes is about what an entry takes besides its data.
const entryBytes = 128

func (b *backlog) beginSlice() { b.since = 0 }

// begin applies an entry as far as this slice goes.
func (m *machine) begin(e cluster.Entry) error {
	if m.resume == nil {
		m.resume, m.unwind = iter.Pull(m.work)
	}
	m.entry, m.running = e, true
	if m.beforeEntry != nil && e.Index != indexSlice.Index {
		m.beforeEntry(&m.entry)
	}
	return m.goOn()
}

// goOn resumes the coroutine until it has applied the entry, or is suspended.
func (m *machine) goOn() error {
	m.resume()
	err := m.err
	m.err = nil
	return err
}

// work is the coroutine. It yields in the middle of an entry, and after each.
func (m *machine) work(yield func(struct{}) bool) {
	defer func() {
		r := recover()
		if r != nil && r != (unwound{}) && m.entry.Index != indexSlice.Index {
			_, command := m.engine.Running()
			m.watch.panicked(command)
		}
		switch r := r.(type) {
		case nil, unwound:
		case runtime.Error: // the loop panics with it, which would lose where it was
			panic(fmt.Errorf("%w\n%s", r, debug.Stack()))
		default:
			panic(r)
		}
	}()
	m.yield = yield
	m.hookEngine()
	for more := true; more; more = yield(struct{}{}) {
		if m.entry.Index == indexSlice.Index {
			m.engine.Builds.Continue()
		} else {
			m.watch.begin(&m.entry)
			m.err = m.applyNow(&m.entry)
			m.watch.end()
		}
		m.entry, m.running = cluster.Entry{}, false
		if m.suspended {
			m.suspended = false
			m.core.server.EntryDone()
		}
	}
}

// hookEngine lets the engine suspend its work, and ask for verdicts.
func (m *machine) hookEngine() {
	quick := quickCommands
	if m.mustStop != nil {
		quick = 1
	}
	m.engine.OnPause(quick, m.pause)
	m.engine.OnLong(m.budget, m.decide)
}

// unwound is the panic that ends an entry of which nothing is left.
type unwound struct{}

// pause suspends the entry that is being applied if this slice has taken long enough.
func (m *machine) pause(between bool) {
	if m.isSliceOver(between) {
		m.suspend(between)
	}
}

// suspend lets the loop go on in the middle of the entry that is being applied.
func (m *machine) suspend(between bool) {
	var own *resp.Batch
	if m.entry.Own != nil {
		if p, isBatch := m.entry.Own.Proposer.(*proposer); isBatch {
			own = p.batch
		}
	}
	m.suspended = true
	_, command := m.engine.Running()
	m.watch.suspended(command, !m.mayGoOn())
	m.core.server.Suspend(own, between)
	if !m.yield(struct{}{}) {
		panic(unwound{})
	}
	m.core.server.Resume()
}

func (m *machine) isSliceOver(between bool) bool {
	if m.mustStop != nil {
		return m.mustStop()
	}
	if m.core.clock.read == nil {
		return false
	}
	now, limit := m.core.clock.read(), sliceMax
	if between {
		limit = quickRunsMax
	}
	if m.since == 0 {
		m.since = now
	}
	return now-m.since > limit
}

// catchUp goes on with the suspended entry and those after it, for a slice. REQUIRES: the machine is behind.
func (m *machine) catchUp() error {
	if m.unloaded || !m.mayGoOn() {
		return nil
	}
	m.beginSlice()
	defer m.countSlice(m.core.clock.now())
	if m.running {
		if err := m.goOn(); err != nil {
			return err
		}
	}
	for !m.running && len(m.items) > 0 {
		next := m.items[0]
		m.items[0] = backlogItem{}
		m.items = m.items[1:]
		switch {
		case next.ticket != 0:
			m.core.server.ReadsReady(next.ticket)
			continue
		case next.run != nil:
			next.run()
			continue
		}
		m.forget(next.Index - 1) // each verdict that was noted comes by here, after its script
		m.size -= len(next.Data) + entryBytes
		if err := m.begin(next.Entry); err != nil {
			return err
		}
	}
	if !m.isBehind() {
		m.items, m.kill = nil, killRequest{}
		m.core.server.CaughtUp()
	}
	return nil
}

// between runs f when all that came before is applied.
func (m *machine) between(f func()) {
	if m.isBehind() {
		m.items = append(m.items, backlogItem{run: f})
		return
	}
	f()
}

// readsReady lets confirmed reads run, as soon as the engine is as far as they need.
func (m *machine) readsReady(ticket uint64) {
	if m.isBehind() {
		m.items = append(m.items, backlogItem{ticket: ticket})
		return
	}
	m.core.server.ReadsReady(ticket)
}

// endEntry ends the coroutine, also in the middle of an entry.
func (m *machine) endEntry() {
	if m.unwind != nil {
		m.unwind()
		m.watch.end()
	}
}

// drop forgets the suspended entry and the backlog: a snapshot contains them.
func (m *machine) drop() {
	m.endEntry()
	wasBehind, suspended, items := m.isBehind(), m.entry, m.items
	m.backlog = backlog{mustStop: m.mustStop, budget: m.budget}
	if !wasBehind {
		return
	}
	m.core.server.Abandon()
	fail(&suspended)
	for i := range items {
		if it := &items[i]; it.ticket != 0 {
			m.core.server.ReadsReady(it.ticket)
		} else {
			fail(&it.Entry)
		}
	}
	m.core.server.CaughtUp()
}

// fail tells the clients of an entry that its outcome is unknown.
func fail(e *cluster.Entry) {
	if e.Own != nil {
		e.Own.Proposer.Failed(cluster.ErrUncertain)
	}
}
