package core

import (
	"github.com/laurocaetano/foxtail/engine/internal/replies"
)

// transactionReplyMax is how many bytes of its reply a transaction may hold back while it can still be undone.
const transactionReplyMax = 64 << 20

const (
	errReplyDropped Error = "NOREPLY The transaction has run, but its reply is larger than 64 MB and was dropped"
	errDiscarded    Error = "EXECABORT Transaction discarded because of: "
)

// transaction applies the memory limit to the commands of an EXEC, which are never refused halfway (A2 in memory.go).
type transaction struct {
	e      *Engine
	queued []Queued
}

// plan is the result of checking a transaction against the memory limit before the transaction runs.
type plan struct {
	fault   Error // fault is the error that keeps the transaction from starting, or "".
	guarded bool  // guarded is true if the transaction needs a savepoint, because it may have to be undone.
}

// plan estimates the memory need of the whole transaction, and decides whether it may start and whether it needs a
// savepoint.
func (t transaction) plan() (p plan) {
	e := t.e
	m := &t.e.memory
	c := &t.e.write
	flags := Flags(0)
	input := 0
	growth := 0
	writes := 0
	restorable := true
	for _, q := range t.queued {
		cmd, fault := e.resolve(q.Args)
		if fault != "" || q.DB >= e.data.selectable {
			continue
		}
		flags = flags | cmd.Flags
		input = input + inputBytes(cmd, q.Args)
		if !cmd.Flags.Logged() || cmd.Has(Wraps) {
			continue
		}
		writes++
		restorable = restorable && (cmd.Flags&NoScript == 0 || cmd.Flags&CatScripting != 0)
		c.reset(e, q.DB, cmd, q.Args, Discard)
		p.guarded = p.guarded || cmd.runs != 0 && !e.entry.soon || cmd.mayMultiply != nil && cmd.mayMultiply(c)
		growth += changeStreamGrowth(c)
		if m.indexes.used && cmd.Flags&Write != 0 {
			growth += indexGrowth(c)
		}
	}
	c.Reply, c.Args = nil, nil
	if p.fault = m.admits(flags, input); p.fault != "" {
		p.fault = errDiscarded + p.fault
	}
	// A single write is refused before it changes anything, but a postponed transaction must not have replied (A4).
	p.guarded = (writes > 1 || m.postponer.isAllowed) && restorable &&
		(p.guarded || growth > 0 && input+growth > m.room()/2)
	return p
}

// runGuarded runs the transaction under a savepoint, and reports whether it was kept. The reply is held back until
// then.
func (t transaction) runGuarded(reply Reply) (kept bool) {
	e := t.e
	m := &t.e.memory
	saved := t.e.save()
	defer saved.release()
	defer func() { m.guarded, m.retained = false, 0 }()
	m.refused, m.guarded = false, true
	held := replies.Recorder{Reply: Discard, Protocol: reply.Proto(), BytesMax: transactionReplyMax}
	to := Reply(&held)
	if reply == Discard {
		to = Discard
	}
	to.Array(len(t.queued))
	p, isRefused := &m.postponer, false
	for _, q := range t.queued {
		needsMemory := t.retain(q)
		m.refused = false
		e.execute(q.DB, q.Args, to, true)
		e.pauses.ifDue(false)
		hasOutgrown := !m.refused && needsMemory && m.retained > GrowthStep && m.room() < 0
		// The commands after a refusal still run, so that the need of the whole transaction becomes known.
		isRefused = isRefused || m.refused || hasOutgrown
		if m.refused && p.isAllowed {
			p.need.EndCommand(t.noteKeys(q))
		}
		p.need.BeginCommand()
		if hasOutgrown || isRefused && !p.isAllowed {
			break
		}
	}
	if isRefused {
		taken := p.taken()
		e.restore(saved)
		if m.discard != nil {
			m.discard()
		}
		for i := 0; p.isAllowed && i < len(t.queued); i++ {
			t.noteKeys(t.queued[i])
		}
		if !p.isAllowed || !p.decide(taken) {
			reply.Err(errDiscarded + errNoRoom)
		}
		return false
	}
	if held.TooLong {
		reply.Err(errReplyDropped)
	} else {
		replies.Play(held.Recorded, reply)
	}
	return true
}

// retain accounts for the old values that the savepoint will keep alive when the queued command runs. It reports
// whether the command may allocate memory (DenyOOM).
func (t transaction) retain(q Queued) (needsMemory bool) {
	e, c := t.e, &t.e.write
	cmd, fault := e.resolve(q.Args)
	if fault != "" || q.DB >= e.data.selectable || cmd.Flags&CatScripting != 0 { // a script counts its own writes
		return false
	}
	c.reset(e, q.DB, cmd, q.Args, Discard)
	c.applying = true
	e.memory.retain(c)
	return cmd.Flags&DenyOOM != 0
}

// noteKeys protects the keys of a queued command from the eviction that makes room for the transaction. It returns the
// first key that the command writes.
func (t transaction) noteKeys(q Queued) (written []byte) {
	if cmd, fault := t.e.resolve(q.Args); fault == "" && q.DB < t.e.data.selectable {
		written = t.e.memory.postponer.noteKeys(q.DB, cmd, q.Args)
	}
	t.e.pauses.countSteps(len(q.Args))
	return written
}
