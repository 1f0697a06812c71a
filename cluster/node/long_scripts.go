package node

import (
	"runtime/metrics"
	"time"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/stats"
	"github.com/laurocaetano/foxtail/resp/turn"
)

// verdicts is the node's part in deciding what becomes of long scripts and commands
// (engine/internal/core/long_scripts.go, engine/internal/core/meter.go). The leader proposes to keep work that has
// ended there, and to end work that takes too much memory or time. SCRIPT KILL proposes to end it at any node. The
// verdict is an entry of the log, which this node sees when it comes into the backlog, long before its turn there.
type verdicts struct {
	known engine.Verdicts

	isLong bool // the engine has asked about work that has no verdict
	waits  bool // the entry cannot continue without the verdict: the work has ended, or is too large
	asked  question
	heap   heapWatch
	kill   killRequest

	// queryTime is how long the earlier queries of this entry have taken, as they share search-timeout.
	queryTime time.Duration
	retryAt   time.Duration
}

// question is the work that the engine has asked about last.
type question struct {
	work     engine.LongScript
	since    time.Duration
	limit    engine.TimeLimit
	proposed bool // this node has proposed the leader's verdict
}

// heapWatch notices that a long script or command lets the live heap grow too far.
type heapWatch struct {
	work     engine.LongScript
	began    uint64 // live bytes when the work became long
	looks    int    // how often the engine has asked since
	tooLarge bool
}

// killRequest is what SCRIPT KILL has asked for. It ends one script or command. An entry may have thousands of them,
// and a follower may always come too late for the one at hand. So if the entry still runs after killGrace, the node
// proposes to end all its expensive work. Only the first script that is killed spares the rest, as it does in Redis.
type killRequest struct {
	entry    uint64        // 0: there is no request
	at       time.Duration // when it was made
	script   uint64        // Engine.RunningScript at that time; 0: a command was running
	isOpen   bool          // no verdict has ended anything for it yet
	proposed bool          // Kill is proposed for the work at hand

	wantsRest    bool
	restProposed bool
	scripts      int // of this entry that requests have ended
}

const (
	// heapShare is the part of the machine's memory by which long work may let the live heap grow without maxmemory,
	// and heapMin is what it may take in any case.
	heapShare = 8
	heapMin   = 1 << 30

	proposeAgain = 100 * time.Millisecond
	killGrace    = time.Second
	// queryTimeMin is how long a query may take even if those before it in its entry have used up search-timeout.
	queryTimeMin = 20 * time.Millisecond
)

// note takes the verdict in an entry that has been committed.
func (v *verdicts) note(data []byte) { v.known.Note(data) }

// forget drops the verdicts on entries that are applied.
func (v *verdicts) forget(applied uint64) { v.known.Forget(applied) }

// mayGoOn reports whether the suspended entry has something to do.
func (v *verdicts) mayGoOn() bool { return !v.waits || v.known.Of(v.asked.work) != engine.Undecided }

// decide is for Engine.OnLong. It runs in the coroutine.
func (m *machine) decide(s engine.LongScript, ended bool) engine.Verdict {
	for {
		if m.asked.work != s {
			m.ask(s)
		}
		if v := m.known.Of(s); v != engine.Undecided {
			m.decided(v)
			return v
		}
		m.asked.limit = m.engine.LongQuery()
		if !m.isLong {
			m.isLong = true
			m.ringVerdicts()
		}
		if !ended && m.mustStop == nil {
			m.heap.look(s.Whole(), m.core.server.MemoryLimit())
		}
		if !ended && !m.isTooLarge() {
			return engine.Undecided
		}
		m.waits = true
		m.suspend(false)
		m.waits = false
	}
}

// ask begins the question about other work.
func (m *machine) ask(s engine.LongScript) {
	now := m.core.clock.turn
	if m.asked.work.Entry != s.Entry {
		m.queryTime = 0
	}
	if m.asked.work.Whole() != s.Whole() {
		m.kill.proposed = false
	}
	m.asked = question{work: s, since: now}
}

func (m *machine) ringVerdicts() {
	if !m.opening { // else the bell does not exist yet, and the first turn is still to come
		m.verdictBell.Ring()
	}
}

func (m *machine) isTooLarge() bool { return m.heap.tooLarge && m.heap.work == m.asked.work.Whole() }

// decided notes that the work at hand has its verdict. After a restart, work runs again that was decided before. A
// client that kills such work wants to end what keeps the node busy, so its request stays open for later work.
func (m *machine) decided(v engine.Verdict) {
	if m.asked.limit.Ms > 0 {
		m.queryTime += m.core.clock.turn - m.asked.since
		m.asked.limit = engine.TimeLimit{}
	}
	k, isWhole := &m.kill, m.asked.work.Query == 0
	if m.isLong = false; !k.isOpen || !k.proposed || !isWhole && v != engine.Kill && v != engine.KillRest {
		return
	}
	k.isOpen = false
	if _, isScript := m.engine.RunningScript(); isScript && v == engine.Kill {
		k.scripts++
		k.wantsRest = k.scripts > 1
	}
}

// look measures the live heap now and then. With maxmemory, work may use the memory that the node has left.
func (h *heapWatch) look(work engine.LongScript, limit engine.MemoryLimit) {
	if h.work != work {
		*h = heapWatch{work: work, began: liveHeap()}
	}
	if h.looks++; h.looks%16 != 0 || h.tooLarge {
		return
	}
	most := h.began + max(heapMin, stats.SystemMemory()/heapShare)
	if limit.Bytes > 0 {
		most = max(h.began+heapGrowthMin, uint64(limit.Ceiling())+heapGrowthMin)
	}
	h.tooLarge = liveHeap() > most
}

// heapGrowthMin is by how much long work may let the live heap grow at a node whose memory is full.
const heapGrowthMin = 48 << 20

func liveHeap() uint64 {
	sample := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(sample)
	return sample[0].Value.Uint64()
}

// verdictTurn works in each turn while long work has no verdict, or while a client wants an entry to end.
func (m *machine) verdictTurn(now time.Duration) turn.Wake {
	if k := &m.kill; k.entry != 0 && (!m.isBehind() || !k.isOpen && k.entry != m.engine.Begun()) {
		*k = killRequest{}
	}
	if !m.isLong && m.kill.entry == 0 {
		return turn.Idle()
	}
	if now >= m.retryAt {
		m.proposeKill(now)
		m.proposeAsLeader(now)
	}
	return turn.Each(turn.Never)
}

// proposeKill proposes what SCRIPT KILL has asked for.
func (m *machine) proposeKill(now time.Duration) {
	k, work := &m.kill, m.asked.work.Whole()
	switch {
	case k.entry == 0:
	case k.isOpen && !k.proposed && m.isLong && m.known.Of(work) == engine.Undecided:
		if k.proposed = true; k.entry != work.Entry {
			k.entry, k.at = work.Entry, now
		}
		m.proposeVerdict(work, engine.Kill, now, func() { k.proposed = false })
	case k.wantsRest && !k.restProposed && now >= k.at+killGrace && !(k.isOpen && k.proposed) &&
		k.entry == m.engine.Begun() && m.engine.Level() >= 5:
		k.restProposed = true
		m.proposeVerdict(engine.RestOf(k.entry), engine.KillRest, now, func() { k.restProposed = false })
	}
}

// proposeAsLeader proposes the leader's verdict on the work at hand, if there is one yet.
func (m *machine) proposeAsLeader(now time.Duration) {
	q := &m.asked
	if !m.isLong || q.proposed || m.kill.isOpen || m.known.Of(q.work) != engine.Undecided {
		return
	}
	if _, leads := m.core.node.Leads(m.core.node.DataGroup()); !leads {
		return
	}
	work, v := q.work, engine.Keep
	switch {
	case m.waits && m.isTooLarge():
		work, v = work.Whole(), engine.KillMemory
	case m.waits:
	case q.limit.Ms > 0 && now-q.since > m.timeLeft(q.limit):
		v = engine.Timeout
	default:
		return
	}
	q.proposed = true
	m.proposeVerdict(work, v, now, func() { q.proposed = false })
}

// timeLeft returns how long the query at hand may take.
func (m *machine) timeLeft(l engine.TimeLimit) time.Duration {
	limit := time.Duration(l.Ms) * time.Millisecond
	if l.IsDefault {
		return max(limit-m.queryTime, min(limit, queryTimeMin))
	}
	return limit
}

func (m *machine) proposeVerdict(s engine.LongScript, v engine.Verdict, now time.Duration, again func()) {
	var b engine.BatchWriter
	b.Decide(s, v)
	b.SetLevel(m.core.node.Level())
	m.core.propose(&cluster.Proposal{Data: b.Bytes(), Unblocks: true, Proposer: judge(func() {
		m.retryAt = now + proposeAgain
		again()
	})})
}

// judge proposes a verdict, and is called if that fails. The first verdict counts, so a second one does no harm.
type judge func()

// Failed implements cluster.Proposer.
func (j judge) Failed(error) { j() }

// KillScript implements resp.Replica.
func (c *Core) KillScript() (running bool) {
	m := c.machine
	script, isScript := m.engine.RunningScript()
	entry := m.engine.Begun()
	if !isScript && (!m.running || m.asked.work.Entry != entry) {
		return false
	}
	if !isScript {
		script = 0
	}
	k := &m.kill
	if k.entry != entry {
		*k = killRequest{entry: entry}
	} else if k.isOpen || isScript && k.script == script {
		return true // the request is repeated
	}
	if !k.wantsRest {
		k.at = c.clock.turn
	}
	k.script, k.isOpen, k.proposed, k.wantsRest = script, true, false, true
	m.ringVerdicts()
	return true
}
