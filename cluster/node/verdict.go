package node

import (
	"runtime/metrics"
	"time"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/stats"
	"github.com/laurocaetano/foxtail/resp/turn"
)

// verdicts is the node's part in deciding what becomes of long scripts (engine/long.go). The leader
// proposes to keep one that has ended there, or to undo one that takes too much memory. SCRIPT KILL
// proposes to undo it at any node. The verdict is an entry of the log, which this node sees when it
// comes into the backlog, long before its turn there.
type verdicts struct {
	known map[engine.LongScript]engine.Verdict // the first in the log for each

	script   engine.LongScript // the one that is being applied
	isLong   bool              // there is one without a verdict
	waits    bool              // it does not go on without: it has ended, or is too large
	tooLarge bool
	heap     uint64 // live bytes when it became long
	looks    int    // how often the engine has asked since
	killed   uint64 // Engine.RunningScript that a client wants to end
	killNext bool   // ... or the next long one that waits already

	proposed bool
	retryAt  time.Duration
}

// heapShare is the part of the machine's memory by which a long script may let the live heap grow, and
// heapMin what it may in any case.
const (
	heapShare = 8
	heapMin   = 1 << 30
)

const proposeAgain = 100 * time.Millisecond

// note takes the verdict in an entry that has been committed.
func (v *verdicts) note(data []byte) {
	s, verdict, ok := engine.ReadDecision(data)
	if !ok || v.known[s] != engine.Undecided {
		return
	}
	if v.known == nil {
		v.known = map[engine.LongScript]engine.Verdict{}
	}
	v.known[s] = verdict
}

// forget drops the verdicts on scripts of entries that are applied.
func (v *verdicts) forget(applied uint64) {
	for s := range v.known {
		if s.Entry <= applied {
			delete(v.known, s)
		}
	}
}

// mayGoOn reports whether the suspended entry has something to do.
func (v *verdicts) mayGoOn() bool { return !v.waits || v.known[v.script] != engine.Undecided }

// decide is for Engine.OnLong. It runs in the coroutine.
func (m *machine) decide(s engine.LongScript, ended bool) engine.Verdict {
	for {
		if v := m.known[s]; v != engine.Undecided {
			m.decided()
			return v
		}
		if !m.isLong {
			m.verdicts = verdicts{known: m.known, killed: m.killed, killNext: m.killNext, script: s, isLong: true, heap: liveHeap()}
			if !m.opening { // else the bell is not there yet, and the first turn is still to come
				m.verdictBell.Ring()
			}
		}
		if m.looks++; !ended && m.mustStop == nil && m.looks%16 == 0 {
			m.tooLarge = m.tooLarge || liveHeap() > m.heap+max(heapMin, stats.SystemMemory()/heapShare)
		}
		if !ended && !m.tooLarge {
			return engine.Undecided
		}
		m.waits = true
		m.suspend(false)
		m.waits = false
	}
}

// decided notes that there is a verdict. After a restart, scripts run again that were decided before. A
// client that kills one of them wants to end what keeps the node busy, which is a later one.
func (m *machine) decided() {
	if running, _ := m.engine.RunningScript(); m.killed == running {
		m.killNext, m.killed = m.killNext || !m.proposed, 0
	}
	m.isLong, m.proposed = false, false
}

func liveHeap() uint64 {
	sample := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(sample)
	return sample[0].Value.Uint64()
}

// verdictTurn works in each turn while a long script has no verdict.
func (m *machine) verdictTurn(now time.Duration) turn.Wake {
	if !m.isLong {
		return turn.Idle()
	}
	m.proposeVerdict(now)
	return turn.Each(turn.Never)
}

// proposeVerdict proposes what this node has to say on the long script, if anything.
func (m *machine) proposeVerdict(now time.Duration) {
	if m.proposed || now < m.retryAt || m.known[m.script] != engine.Undecided {
		return
	}
	running, _ := m.engine.RunningScript()
	_, leads := m.core.node.Leads(m.core.node.DataGroup())
	v := engine.Keep
	switch {
	case m.killed == running || m.killNext:
		v, m.killed, m.killNext = engine.Kill, running, false
	case !leads || !m.waits:
		return
	case m.tooLarge:
		v = engine.KillMemory
	}
	var b engine.BatchWriter
	b.Decide(m.script, v)
	b.SetLevel(m.core.node.Level())
	m.proposed = true
	m.core.propose(&cluster.Proposal{Data: b.Bytes(), Proposer: judge{m, m.script, now}})
}

// judge proposes a verdict.
type judge struct {
	m      *machine
	script engine.LongScript
	at     time.Duration
}

// Failed implements cluster.Proposer. The first verdict counts, so another one does no harm.
func (j judge) Failed(error) {
	if j.m.isLong && j.m.script == j.script {
		j.m.proposed, j.m.retryAt = false, j.at+proposeAgain
	}
}

// KillScript implements resp.Replica.
func (c *Core) KillScript() (running bool) {
	id, running := c.machine.engine.RunningScript()
	if running {
		c.machine.killed = id
	}
	return running
}
