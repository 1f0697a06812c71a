package sim

import (
	"cmp"
	"encoding/binary"
	"hash/crc32"
	"io"
	"time"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/cluster/internal/raftwire"
	"github.com/laurocaetano/foxtail/cluster/verify/history/vectorsets"
	"github.com/laurocaetano/foxtail/engine"
)

// machine is one node's state machine for one Raft group. It wraps the real engine, and reports every applied entry to
// the group's checker. The simulator prefixes each entry's data with a proposal ID, so that every node knows which
// proposal it applies.
type machine struct {
	p       *proc
	group   uint32
	checker *stateChecker
	engine  *engine.Engine       // nil if node.Core owns the engine
	behind  cluster.StateMachine // node.Core's state machine; nil if the group has no RESP clients
	given   uint64               // index of the last entry passed to Apply; the engine may lag
	stray   bool                 // the state includes entries that the cluster has lost and replaced

	hasReleasedState bool // Unload has discarded the state, and no snapshot has replaced that state yet

	givenBytes int64 // total size of all entries passed to Apply

	begun *begunEntry // nil once the checker has the ownership around that entry

	rules *ruleState // the databases' rules after the last entry that was checked; nil after a restore

	cannotWait   uint64 // index of the last entry predicted not to wait for a keep-or-kill decision
	checkpointed uint64 // applied index of the most recently written checkpoint
}

// state returns the engine.
func (m *machine) state() *engine.Engine {
	if m.behind != nil {
		return m.p.core.State()
	}
	return m.engine
}

const proposalIDBytes = 8

// connect installs the simulator's state machines and read callbacks in cfg. In runs with RESP clients, calls for the
// node's own shard are passed on to node.Core.
func (p *proc) connect(cfg *cluster.Config) {
	core := p.core
	behind := cfg.NewStateMachine
	ready := cfg.ReadsReady
	failed := cfg.ReadsFailed

	p.limitReserve(cfg)
	// The simulator puts a proposal ID before each batch, and the functions that inspect a batch must not see that ID.
	cfg.MustSync = func(data []byte) bool { return engine.MustSync(data[min(proposalIDBytes, len(data)):]) }
	if isWrite := cfg.IsClientWrite; isWrite != nil {
		cfg.IsClientWrite = func(data []byte) bool { return isWrite(data[min(proposalIDBytes, len(data)):]) }
	}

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

// engineOptions returns the options for an engine that runs without node.Core. Every option that affects the state
// must match node.Core, because such an engine replays the log of a node that is being recovered.
func (p *proc) engineOptions() engine.Options {
	return engine.Options{Level: p.level, LinksFrom: vectorsets.LinksFrom}
}

// sessionsGroup is the Raft group that serves RESP clients at the nodes of the first shard.
const sessionsGroup = 1

// hashEvery is the number of log entries between comparisons of the nodes' whole states.
const hashEvery = 200

// Apply implements cluster.StateMachine.
func (m *machine) Apply(run []cluster.Entry) error {
	for i := range run {
		e := &run[i]
		data := e.Data
		m.checker.applied(m.p, e)
		m.p.chargeRequests(1)
		m.given = e.Index
		m.givenBytes += int64(len(data))

		if len(data) > 0 {
			data = data[proposalIDBytes:]
		}
		m.checkForecast(data)
		checkEdits := m.watchEdits(data)
		if err := m.apply(*e, data); err != nil {
			return err
		}
		checkEdits()

		// m.behind is the wrapped state machine of node.Core, if the group has RESP clients. IsBehind is unrelated: it
		// reports that the engine has not yet applied all entries that it was given.
		if m.behind != nil && m.p.w.source != nil && !m.p.core.IsBehind() {
			m.p.w.source.compare(m.p)
		}
		if m.behind != nil && !m.p.core.IsBehind() {
			m.noteEntryEnded()
			m.checker.owns(m)
			if m.p.w.consumer != nil {
				m.p.w.consumer.note(m)
			}
			m.p.w.lockers.look(m)
			m.checkEvictions()
		}
		if e.Index%hashEvery == 0 && (m.behind == nil || !m.p.core.IsBehind()) {
			m.checker.state(m.p, e.Index, m.hash(), "applied")
			m.checkLinks()
		}
	}
	return nil
}

// apply passes an entry to the state machine of node.Core (m.behind), or else directly to the engine. data is the
// entry's data without the simulator's proposal ID.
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
		m.begun = nil
		m.rules = nil
		now := m.state().Applied()
		m.given = now
		m.p.w.stats.Restores++
		m.traceCheckpoint(now)
		m.p.w.trace.add(m.p.i, "restore", "group %d: %d -> %d", m.group, was, now)

		// The state may go back only if it included entries that the cluster has lost, or if an in-memory node has
		// discarded its state and log for a snapshot, and then gets an older snapshot from the next leader.
		to, strays := m.checker.replaced.strays[m.p]
		hadLostEntries := strays && was > to
		hadDiscardedLog := m.hasReleasedState && m.p.isInMemory()
		m.hasReleasedState = false
		if now < was && !hadLostEntries && !m.p.w.excuseIf(olderSnapshot, hadDiscardedLog) {
			m.p.w.failf("node %d group %d: a snapshot takes the state back from %d to %d", m.p.i, m.group, was, now)
		}

		hash := m.hash()
		m.checker.restored(m.p, now, hash)
		m.checker.state(m.p, now, hash, "restored")
		m.checkIndexes()
		m.checkLinks()
	}, nil
}

// LowerLimits gives raft the tiny limits of a deep run.
func (m *machine) LowerLimits(limits *raftwire.Limits) {
	cfg := &m.p.w.cfg
	limits.AppendBytes = cmp.Or(cfg.appendBytes, limits.AppendBytes)
	limits.InflightMessages = cmp.Or(cfg.inflightMessages, limits.InflightMessages)
}

// Unload implements cluster.Unloader.
func (m *machine) Unload() {
	m.p.w.trace.add(m.p.i, "unload", "group %d", m.group)
	m.hasReleasedState = true
	m.begun = nil
	if m.behind != nil {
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

// ExtraTimeout implements cluster.TimeoutExtender. Only the commands of RESP clients extend the election timeout.
func (m *machine) ExtraTimeout(now time.Duration) time.Duration {
	if m.behind == nil {
		return 0
	}
	return m.behind.(cluster.TimeoutExtender).ExtraTimeout(now)
}

// foreign discards replies to the clients of other nodes.
type foreign struct{}

func (foreign) Reply(int) engine.Reply      { return engine.Discard }
func (foreign) Done()                       {}
func (foreign) Blocked(int, uint64)         {}
func (foreign) Unblock(uint64) engine.Reply { return engine.Discard }

// batch is one Raft proposal, which holds writes from the clients of one node.
type batch struct {
	cluster.Proposal
	p          *proc
	generation int
	checker    *stateChecker
	id         uint64
	ops        []*op
	out        answer
	next       int // index in ops of the request whose reply is being written
	done       bool

	behind cluster.Proposer // the original proposer, if the batch came from node.Core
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

// relay intercepts a proposal of node.Core, prefixes its data with a proposal ID for the checker, and proposes it.
func (p *proc) relay(q *cluster.Proposal) {
	b := p.w.checkers[p.group()-1]
	b.proposals = append(b.proposals, proposal{})
	t := &batch{p: p, generation: p.generation, checker: b, id: uint64(len(b.proposals)), behind: q.Proposer}
	p.w.load.proposedIn(q.Data, inProposal{b, t.id})
	room := max(len(q.Buffer)-len(q.Data), 0) // for the entry's header; a Buffer must end with Data
	buffer := append(binary.LittleEndian.AppendUint64(make([]byte, room), t.id), q.Data...)
	q.Data = buffer[room:]
	if q.Buffer != nil {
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
