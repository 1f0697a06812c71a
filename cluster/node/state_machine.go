package node

import (
	"bytes"
	"errors"
	"io"
	"time"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/collector"
	"github.com/laurocaetano/foxtail/resp/turn"
)

// machine is the engine as the replicated state machine of group 1.
type machine struct {
	core    *Core
	engine  *engine.Engine
	level   int  // as in CoreOptions
	opening bool // restored in the background: the sessions don't see the engine yet
	backlog

	sizes       engine.Options // those that CoreOptions has
	verdictBell *turn.Bell     // nil while opening
	watch       *watchdog      // nil in the simulator
	applyTime   time.Duration  // of all slices so far

	beforeEntry func(*cluster.Entry) // BeforeEntry; may be nil

	extraTimeout, extraUntil time.Duration // see replica.ExtendTimeout
}

// firstState returns the state with which the log of a shard begins. The first shard has all databases, until they
// move.
func firstState(shard uint32, level int) *engine.Engine {
	return engine.New(engine.Options{Level: level, NoDatabases: shard > 1})
}

// options returns those of the machine's engines.
func (m *machine) options(noDatabases bool) engine.Options {
	opt := m.sizes
	opt.Level, opt.NoDatabases = m.level, noDatabases
	return opt
}

// Apply implements cluster.StateMachine.
func (m *machine) Apply(run []cluster.Entry) error {
	m.beginSlice()
	defer m.countSlice(m.core.clock.now())
	for i := range run {
		if m.isBehind() {
			m.add(run[i:])
			return nil
		}
		if err := m.begin(run[i]); err != nil {
			return err
		}
	}
	return nil
}

// countSlice adds the time since a slice began to ApplyTime. Without a clock, as in the simulator, that time is 0.
func (m *machine) countSlice(began time.Duration) { m.applyTime += m.core.clock.now() - began }

// ApplyTime tells package cluster how much work a restart would repeat.
func (m *machine) ApplyTime() time.Duration { return m.applyTime }

// BeforeEntry lets package cluster take checkpoints (cluster/checkpoint.go).
func (m *machine) BeforeEntry(f func(*cluster.Entry)) { m.beforeEntry = f }

// Forecast tells package cluster whether an entry needs a checkpoint.
func (m *machine) Forecast(data []byte) (mayWait, isLikely bool) { return m.engine.Forecast(data) }

// ExtendTimeout lets the server lengthen the election timeout by extra, until a time.
func (r replica) ExtendTimeout(extra, until time.Duration) {
	r.machine.extraTimeout, r.machine.extraUntil = extra, until
}

// ExtraTimeout tells package cluster by how much the election timeout is longer at present (cluster/patience.go).
func (m *machine) ExtraTimeout(now time.Duration) time.Duration {
	if now >= m.extraUntil {
		return 0
	}
	return m.extraTimeout
}

// applyNow applies an entry. It runs in the coroutine.
func (m *machine) applyNow(e *cluster.Entry) error {
	if e.Immutable {
		collector.NoteLarge(len(e.Data))
		defer collector.MakeRoom(len(e.Data))
	}
	if e.Own != nil {
		if own, isBatch := e.Own.Proposer.(*proposer); isBatch {
			entry := engineEntry(e)
			entry.Originals = own.batch.Originals()
			return m.engine.Apply(entry, own.batch)
		}
	}
	sink := m.core.foreign
	if m.core.node != nil && e.Origin == m.core.node.Incarnation() {
		sink = m.core.orphan
	}
	ticks := len(e.Data) == 0 && !m.opening // the entry only makes due keys expire
	var began time.Time
	if ticks {
		began = time.Now()
	}
	if err := m.engine.Apply(engineEntry(e), sink); err != nil {
		return err
	}
	if e.Own != nil {
		if p, wantsToKnow := e.Own.Proposer.(interface{ applied(index uint64) }); wantsToKnow {
			p.applied(e.Index)
		}
	}
	if ticks {
		m.core.server.RecordLatency("expire-cycle", time.Since(began))
	}
	return nil
}

// reuseMax is the size up to which the memory of an entry may be used again. Large values stay in their entries.
const reuseMax = 512 << 10

func engineEntry(e *cluster.Entry) engine.Entry {
	return engine.Entry{
		Index: e.Index, Term: e.Term, UnixMs: e.UnixMs, Seed: e.Seed, Origin: e.Origin, Data: e.Data,
		SetsClock: e.SetsTime, Immutable: e.Immutable || len(e.Data) > reuseMax,
	}
}

// Restore implements cluster.StateMachine.
func (m *machine) Restore(r io.Reader) (commit func(), err error) {
	e, err := engine.Restore(m.options(false), r)
	if err != nil {
		return nil, err
	}
	return func() { m.use(e) }, nil
}

// use makes another state this machine's.
func (m *machine) use(e *engine.Engine) {
	if m.unloaded {
		m.reloaded(e)
		return
	}
	m.engine = e
	m.drop()
	if !m.opening {
		m.core.server.Restored()
	}
}

// Deadline implements cluster.StateMachine. While the engine is behind, what is due waits, too.
func (m *machine) Deadline() (unixMs int64, ok bool) {
	if m.isBehind() {
		return 0, false
	}
	return m.engine.Deadline()
}

// maintain reclaims some memory between two entries, and reports whether the machine has work for the next turn.
func (m *machine) maintain() (more bool) {
	if m.isBehind() {
		return !m.unloaded && m.mayGoOn()
	}
	if m.resume == nil {
		m.hookEngine() // so that an index build leaves large documents to the coroutine
	}
	more = m.engine.Maintain(maintainBudget)
	if m.engine.Builds.NeedPause() {
		m.beginSlice()
		_ = m.begin(indexSlice) // only entries fail
	}
	return more || m.isBehind()
}

// indexSlice stands in the coroutine for a slice of an index build with a large document, which is suspended like an
// entry. No entry has its index.
var indexSlice = cluster.Entry{}

// reload writes a snapshot of the state and replaces the state by it (DEBUG RELOAD).
func (m *machine) reload() error {
	if m.isBehind() {
		return errors.New("a script or a command is running: try again after it")
	}
	written, err := m.bytes()
	if err != nil {
		return err
	}
	commit, err := m.Restore(bytes.NewReader(written))
	if err != nil {
		return err
	}
	before := m.engine
	commit()
	again, err := m.bytes()
	if err == nil && !bytes.Equal(written, again) {
		err = errors.New("the loaded state differs from the saved one; the node keeps its previous state")
	}
	if err != nil {
		m.engine = before
		m.core.server.Restored()
	}
	return err
}

// bytes returns a snapshot of the state.
func (m *machine) bytes() ([]byte, error) {
	s := m.engine.Snapshot()
	defer s.Release()
	var b bytes.Buffer
	_, err := s.WriteTo(&b)
	return b.Bytes(), err
}

// GapEntry implements cluster.Gapped.
func (m *machine) GapEntry() []byte { return engine.GapBatch() }

// LogLevel implements cluster.Leveled.
func (m *machine) LogLevel() int { return m.engine.Level() }

// LevelEntry implements cluster.Leveled.
func (m *machine) LevelEntry(level int) []byte { return engine.LevelBatch(level) }

// Disown lets go of what other shards may have. The cluster calls it when it makes this node the only one of its shard.
func (m *machine) Disown(cut bool, of func(db int, last uint64) (number uint64, mayBeElsewhere bool)) {
	m.between(func() { m.engine.Disown(cut, of) })
}
