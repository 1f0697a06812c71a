package core

import (
	"slices"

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

// plan is what is known of a transaction before it runs.
type plan struct {
	fault   Error // why it may not start
	guarded bool  // it may have to be undone
}

// plan prices the transaction as a whole.
func (t transaction) plan() (p plan) {
	e, m, c := t.e, &t.e.memory, &t.e.write
	flags, input, growth, writes, restorable := Flags(0), 0, 0, 0, true
	for _, q := range t.queued {
		cmd, fault := e.resolve(q.Args)
		if fault != "" || q.DB >= e.data.selectable {
			continue
		}
		flags, input = flags|cmd.Flags, input+inputBytes(cmd, q.Args)
		if !cmd.Flags.Logged() || cmd.Has(Wraps) {
			continue
		}
		writes++
		restorable = restorable && (cmd.Flags&NoScript == 0 || cmd.Flags&CatScripting != 0)
		c.reset(e, q.DB, cmd, q.Args, Discard)
		p.guarded = p.guarded || cmd.runs != 0 && !e.entry.soon || cmd.mayMultiply != nil && cmd.mayMultiply(c)
		if growth += changeStreamGrowth(c); m.indexes.used && cmd.Flags&Write != 0 {
			growth += indexGrowth(c)
		}
	}
	c.Reply, c.Args = nil, nil
	if p.fault = m.admits(flags, input); p.fault != "" {
		p.fault = errDiscarded + p.fault
	}
	p.guarded = writes > 1 && restorable && (p.guarded || growth > 0 && input+growth > m.room()/2)
	return p
}

// runGuarded runs the transaction under a savepoint, and reports whether it was kept. The reply is held back until
// then.
func (t transaction) runGuarded(reply Reply) (kept bool) {
	e, m, saved := t.e, &t.e.memory, t.e.save()
	defer saved.release()
	defer func() { m.guarded, m.retained = false, 0 }()
	m.refused, m.guarded = false, true
	held := replies.Recorder{Reply: Discard, Protocol: reply.Proto(), BytesMax: transactionReplyMax}
	to := Reply(&held)
	if reply == Discard {
		to = Discard
	}
	to.Array(len(t.queued))
	if slices.ContainsFunc(t.queued, func(q Queued) bool {
		needsMemory := t.retain(q)
		e.execute(q.DB, q.Args, to, true)
		e.pauses.ifDue(false)
		return m.refused || needsMemory && m.retained > growthStep && m.room() < 0
	}) {
		e.restore(saved)
		if m.discard != nil {
			m.discard()
		}
		reply.Err(errDiscarded + errNoRoom)
		return false
	}
	if held.TooLong {
		reply.Err(errReplyDropped)
	} else {
		replies.Play(held.Recorded, reply)
	}
	return true
}

// retain is memory.retain for a command that is about to run. It reports whether the command needs memory.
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
