package sim

import (
	"encoding/binary"
	"hash/crc32"
	"io"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/cluster/node/history/vectorsets"
	"github.com/laurocaetano/foxtail/engine"
)

// machine is the real engine as a group's replicated state, and reports to the group's
// checker. The data of an entry begins with the number of its proposal, so that every
// node knows which one it applies.
type machine struct {
	p       *proc
	group   uint32
	checker *stateChecker
	engine  *engine.Engine       // nil: behind sessions
	behind  cluster.StateMachine // that of node.Core, which has the engine then
	given   uint64               // the last entry that it got; the engine may be behind
	stray   bool                 // it has entries that the cluster has lost and replaced

	givenBytes int64 // of all entries that it got

	cannotWait   uint64 // the last entry that was forecast to need no verdict
	checkpointed uint64 // the last entry in the checkpoint that was written last
}

// state returns the engine.
func (m *machine) state() *engine.Engine {
	if m.behind != nil {
		return m.p.core.State()
	}
	return m.engine
}

const proposalIDBytes = 8

// connect gives the node its state machines, and its readers their tickets. With
// sessions, group 1 belongs to node.Core.
func (p *proc) connect(cfg *cluster.Config) {
	core, behind, ready, failed := p.core, cfg.NewStateMachine, cfg.ReadsReady, cfg.ReadsFailed
	p.limitReserve(cfg)
	cfg.MustSync = func(data []byte) bool { return engine.MustSync(data[min(proposalIDBytes, len(data)):]) }
	cfg.NewStateMachine = func(group uint32) cluster.StateMachine {
		m := &machine{p: p, group: group, checker: p.w.checkers[group-1]}
		if core != nil && group == p.group() {
			m.behind = behind(group)
		} else {
			m.engine = engine.New(p.engineOptions())
		}
		p.machines[group] = m
		return m
	}
	cfg.ReadsReady = func(group uint32, ticket uint64) {
		if core != nil && group == p.group() {
			ready(group, ticket)
			return
		}
		p.settleReads(group, ticket, func(o *op) { p.view(o) })
	}
	cfg.ReadsFailed = func(group uint32, ticket uint64, err error) {
		if core != nil && group == p.group() {
			failed(group, ticket, err)
			return
		}
		p.settleReads(group, ticket, func(o *op) { o.failed(true, p.localNow()) })
	}
}

// engineOptions are those of an engine without sessions. They agree with the options of node.Core in all that affects
// the state, because such an engine replays the log of a node that is being recovered.
func (p *proc) engineOptions() engine.Options {
	return engine.Options{Level: p.level, LinksFrom: vectorsets.LinksFrom}
}

// sessionsGroup is the group that sessions serve, but at the nodes of a second shard.
const sessionsGroup = 1

// hashEvery is how often the whole state is compared between the nodes.
const hashEvery = 200

// Apply implements cluster.StateMachine.
func (m *machine) Apply(run []cluster.Entry) error {
	for i := range run {
		e := &run[i]
		data := e.Data
		m.checker.applied(m.p, e)
		m.given, m.givenBytes = e.Index, m.givenBytes+int64(len(data))
		if len(data) > 0 {
			data = data[proposalIDBytes:]
		}
		m.checkForecast(data)
		checkEdits := m.watchEdits(data)
		if err := m.apply(*e, data); err != nil {
			return err
		}
		checkEdits()
		if m.behind != nil && m.p.w.source != nil && !m.p.core.IsBehind() {
			m.p.w.source.compare(m.p)
		}
		if m.behind != nil && !m.p.core.IsBehind() {
			m.checker.owns(m)
			if m.p.w.consumer != nil {
				m.p.w.consumer.note(m)
			}
			m.p.w.lockers.look(m)
		}
		if e.Index%hashEvery == 0 && (m.behind == nil || !m.p.core.IsBehind()) {
			m.checker.state(m.p, e.Index, m.hash(), "applied")
			m.checkLinks()
		}
	}
	return nil
}

func (m *machine) apply(e cluster.Entry, data []byte) error {
	var own *batch
	if e.Own != nil {
		own = e.Own.Proposer.(*batch)
	}
	if m.behind != nil {
		e.Data = data
		if own != nil {
			own.Done()
			e.Own.Proposer = own.behind
		}
		return m.behind.Apply([]cluster.Entry{e})
	}
	var sink engine.Sink = foreign{}
	if own != nil {
		sink = own
	}
	return m.engine.Apply(engine.Entry{Index: e.Index, Term: e.Term, UnixMs: e.UnixMs, Seed: e.Seed, Origin: e.Origin, Data: data}, sink)
}

// hash returns a checksum of the whole state. It must not be CRC-32C: each block of a snapshot ends with its own
// CRC-32C, which cancels the contents of the block, so that only a difference in length would show.
func (m *machine) hash() uint64 {
	s := m.state().Snapshot()
	defer s.Release()
	h := crc32.NewIEEE()
	if _, err := s.WriteTo(h); err != nil {
		m.p.w.failf("node %d: snapshot: %v", m.p.i, err)
	}
	return uint64(h.Sum32())
}

// Snapshot implements cluster.StateMachine.
func (m *machine) Snapshot() (cluster.Snapshot, error) {
	m.checker.state(m.p, m.state().Applied(), m.hash(), "snapshot")
	m.checkIndexes()
	m.checkLinks()
	m.p.w.stats.Snapshots++
	if m.behind != nil {
		return m.freezeCore()
	}
	return m.state().Snapshot(), nil
}

// Restore implements cluster.StateMachine.
func (m *machine) Restore(r io.Reader) (commit func(), err error) {
	var take func()
	if m.behind != nil {
		take, err = m.behind.Restore(r)
	} else {
		var next *engine.Engine
		next, err = engine.Restore(m.p.engineOptions(), r)
		take = func() { m.engine = next }
	}
	if err != nil {
		return nil, err
	}
	return func() {
		was := m.state().Applied()
		take()
		now := m.state().Applied()
		m.given = now
		m.p.w.stats.Restores++
		m.traceCheckpoint(now)
		m.p.w.trace.add(m.p.i, "restore", "group %d: %d -> %d", m.group, was, now)
		if to, strays := m.checker.replaced.strays[m.p]; now < was && !(strays && was > to) { // what was replaced may have been more
			m.p.w.failf("node %d group %d: a snapshot takes the state back from %d to %d", m.p.i, m.group, was, now)
		}
		m.checker.restored(m.p, now)
		m.checker.state(m.p, now, m.hash(), "restored")
		m.checkIndexes()
		m.checkLinks()
	}, nil
}

// Unload implements cluster.Unloader.
func (m *machine) Unload() {
	if m.p.w.trace.add(m.p.i, "unload", "group %d", m.group); m.behind != nil {
		m.behind.(cluster.Unloader).Unload()
	} else {
		m.engine.DropData()
	}
}

// Deadline implements cluster.StateMachine.
func (m *machine) Deadline() (unixMs int64, ok bool) {
	if m.behind != nil {
		return m.behind.Deadline()
	}
	return m.engine.Deadline()
}

// foreign discards replies to the clients of other nodes.
type foreign struct{}

func (foreign) Reply(int) engine.Reply      { return engine.Discard }
func (foreign) Done()                       {}
func (foreign) Blocked(int, uint64)         {}
func (foreign) Unblock(uint64) engine.Reply { return engine.Discard }

// batch is one proposal: writes of clients at one node.
type batch struct {
	cluster.Proposal
	p          *proc
	generation int
	checker    *stateChecker
	id         uint64
	ops        []*op
	out        answer
	next       int // the op whose reply is being written
	done       bool

	behind cluster.Proposer // that of the sessions
}

func newBatch(p *proc, b *stateChecker, ops []*op) *batch {
	b.proposals = append(b.proposals, proposal{})
	t := &batch{p: p, generation: p.generation, checker: b, id: uint64(len(b.proposals)), ops: ops}
	var enc engine.BatchWriter
	for _, o := range ops {
		o.state = proposed
		o.proposals = append(o.proposals, inProposal{b, t.id})
		o.encode(&enc)
	}
	enc.SetLevel(p.node.Level())
	t.Data = append(binary.LittleEndian.AppendUint64(nil, t.id), enc.Bytes()...)
	t.Proposer = t
	t.Large = p.rand.IntN(2) == 0 // no client has another request under way
	return t
}

// relay numbers a batch of the sessions on its way to the node.
func (p *proc) relay(q *cluster.Proposal) {
	b := p.w.checkers[p.group()-1]
	b.proposals = append(b.proposals, proposal{})
	t := &batch{p: p, generation: p.generation, checker: b, id: uint64(len(b.proposals)), behind: q.Proposer}
	p.w.load.proposedIn(q.Data, inProposal{b, t.id})
	room := max(len(q.Buffer)-len(q.Data), 0) // for the entry's header; a Buffer must end with Data
	buffer := append(binary.LittleEndian.AppendUint64(make([]byte, room), t.id), q.Data...)
	if q.Data = buffer[room:]; q.Buffer != nil {
		q.Buffer = buffer
	}
	q.Proposer = t
	p.batches = append(p.batches, t)
	p.node.Propose(p.group(), q)
}

// Reply implements engine.Sink.
func (t *batch) Reply(op int) engine.Reply {
	t.flush()
	t.next = op
	return &t.out
}

func (t *batch) flush() {
	if t.next < len(t.ops) && len(t.out.parts) > 0 {
		t.ops[t.next].answered(t.out.take(), t.p.localNow())
	}
}

// Done implements engine.Sink.
func (t *batch) Done() {
	t.flush()
	if t.done {
		t.p.w.failf("proposal %d of group %d has two replies", t.id, t.checker.group)
	}
	if t.generation != t.p.generation {
		t.p.w.failf("proposal %d of group %d has a reply to a later process than the one that made it", t.id, t.checker.group)
	}
	t.done = true
}

// Blocked implements engine.Sink.
func (t *batch) Blocked(int, uint64) {}

// Unblock implements engine.Sink.
func (t *batch) Unblock(uint64) engine.Reply { return engine.Discard }

// Failed implements cluster.Proposer.
func (t *batch) Failed(err error) {
	if t.done {
		t.p.w.failf("proposal %d of group %d had an outcome, and then failed: %v", t.id, t.checker.group, err)
	}
	t.done = true
	sure := t.checker.failed(t, err)
	for _, o := range t.ops {
		o.failed(sure, t.p.localNow())
	}
	if t.behind != nil {
		t.behind.Failed(err)
	}
}
