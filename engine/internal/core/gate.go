package core

import (
	"strings"

	"github.com/laurocaetano/foxtail/engine/internal/blocking"
)

// A node admits a request by the users that it has applied, and may be behind the cluster. So the verdict holds for one
// revision of the users only, and from level 6 the gate renews the verdict where the request takes effect:
//
//   - G1 A batch names the identity and the revision by which its operations were admitted (gate_batch.go). If that
//     revision is still current when an operation is applied, nothing is checked. Otherwise every node checks the
//     operation again, and a refused operation changes nothing.
//   - G2 A blocked call keeps its identity. The operation that changes the users ends the calls that are no longer
//     allowed, so no element is popped for them.
//
// etcd refuses every entry with an old revision instead. Checking again needs no retry by the client, and keeps the
// order of a pipeline.

// gateLevel is the feature level from which users have Born, and verdicts are renewed in the log.
const gateLevel = 6

// Gate makes the permits of users, and renews the verdicts on writes and blocked calls.
type Gate struct {
	// These describe the current operation of the entry that is being applied.
	admitted admission
	renewed  *Permit // replaces admitted if the users have changed since; nil: the verdict at admission holds
	refused  Refusal // of a session command that the operation stands for

	// permits has the permits of existing users by name. Sessions of one user share a permit, so that a batch can
	// compare permits by their addresses, and a request by HTTP need not allocate one.
	permits     map[string]*Permit
	onRefusal   func(r Refusal, blockedID uint64, inExec bool)
	onPostponed func(sink Sink, op, usedMax int, encode func(*BatchWriter))

	entry   *currentEntry
	users   *users
	blocked *blockedCalls
	reads   *reads
}

// Permit returns what an identity may do by the current users. The user "default" may do everything while it is not
// among the users, because a node's configuration gives that user nothing but a password.
func (g *Gate) Permit(id Identity) *Permit {
	u := g.users.named(id.User)
	if p := g.permits[id.User]; p != nil && p.user == u && p.Born == id.Born && p.Revision == g.users.changed {
		return p
	}
	p := &Permit{Identity: id, Revision: g.users.changed, user: u}
	switch {
	case u == nil && id.User == "default":
	case u == nil || u.born != id.Born:
		p.Limits, p.Deleted = newACLUser(id.User), true
		return p
	case !u.Everything():
		p.Limits = u
	}
	if g.permits == nil {
		g.permits = map[string]*Permit{}
	}
	p.note, g.permits[id.User] = p.appendNote(nil), p
	return p
}

// Observe sets the functions that learn of operations which do not run. They may be nil, and never change state.
//
// refused learns of each operation and blocked call that the gate refuses. It is called after Sink.Reply for an
// operation, with blockedID 0, and before Sink.Unblock for a blocked call.
//
// postponed is called instead of a reply for an operation that waits for eviction (memory_postpone.go). During the
// call, encode adds the operation to another batch. For the first such operation of a session in an entry, usedMax is
// the value of Engine.MemoryUsed at which to propose that batch. For the later ones, Sink.Reply is not called.
func (g *Gate) Observe(refused func(r Refusal, blockedID uint64, inExec bool),
	postponed func(sink Sink, op, usedMax int, encode func(*BatchWriter))) {
	g.onRefusal, g.onPostponed = refused, postponed
}

// renew decides whether the operations from here on must be checked again. It is called when the batch names another
// admission, and when an operation has changed the users.
func (g *Gate) renew() {
	g.renewed = nil
	if a := &g.admitted; a.holds && a.revision != g.users.changed {
		g.renewed = g.Permit(Identity{string(a.user), a.born})
	}
}

// check judges a command of the current operation by the renewed permit. REQUIRES: g.renewed != nil.
func (g *Gate) check(db int, args [][]byte) Refusal {
	// The user may have had no restrictions at admission. Then the operation does not name a user for its scripts.
	if g.entry.user = ""; g.renewed.Limits == nil {
		return Refusal{}
	}
	g.entry.user = g.renewed.User
	cmd, fault := g.entry.resolve(args)
	if fault != "" {
		return Refusal{} // the command cannot run, and replies with that error
	}
	return g.renewed.checkAt(g.entry.level, db, cmd, args)
}

// refusesCommand reports whether the renewed permit refuses the command whose kind r has just read. If so, it has
// skipped the command and replied. REQUIRES: g.renewed != nil.
func (g *Gate) refusesCommand(r *batchReader, sink Sink, op int) bool {
	ahead := *r
	refusal := g.check(ahead.command(nil))
	if ahead.err != nil || refusal.Err == "" {
		return false
	}
	*r = ahead
	return g.refuse(refusal, sink.Reply(op), false)
}

// execRequest is EXEC as far as permissions are concerned.
var execRequest = struct {
	row  *Command
	args [][]byte
}{sessionRow("exec", 1, CatTransaction), [][]byte{[]byte("exec")}}

// refusesExec is refusesCommand for a transaction, of which nothing runs if any command is refused.
func (g *Gate) refusesExec(queued []Queued, reply Reply) bool {
	var r Refusal
	for i := 0; i < len(queued) && r.Err == ""; i++ {
		r = g.check(queued[i].DB, queued[i].Args)
	}
	if r.Err == "" && g.renewed.Limits != nil {
		r = g.renewed.checkAt(g.entry.level, AnyDB, execRequest.row, execRequest.args)
	}
	return g.refuse(r, reply, true)
}

// skipRefused skips an operation whose session command is refused, and replies to the operation.
func (g *Gate) skipRefused(r *batchReader, kind byte, sink Sink, op int) {
	refused := g.refused
	g.refused = Refusal{}
	if r.changes(kind); r.err == nil {
		g.refuse(refused, sink.Reply(op), kind == opExec)
	}
}

// refuse replies with a refusal, and reports whether r is one.
func (g *Gate) refuse(r Refusal, reply Reply, inExec bool) bool {
	if r.Err == "" {
		return false
	}
	if g.onRefusal != nil {
		g.onRefusal(r, 0, inExec)
	}
	if inExec {
		r.Err = errDiscarded + r.Err
	}
	reply.Err(r.Err)
	return true
}

// usersChanged is called after an operation has changed the users. It ends the blocked calls that are no longer
// allowed, and returns the steps that this took. Calls that blocked below level 6 have no identity, and stay.
func (g *Gate) usersChanged(sink Sink) (steps int) {
	g.permits = nil
	g.renew()
	var calls []*blocking.Call
	var refusals []Refusal
	g.blocked.calls.Scan(func(call *blocking.Call) bool {
		if steps++; call.User == "" {
			return true
		}
		p := g.Permit(Identity{call.User, call.Born})
		if p.Limits == nil {
			return true
		}
		steps += len(call.Args)
		if r := p.checkAt(g.entry.level, shown(call.DB), commandOf(call), call.Args); r.Err != "" {
			calls, refusals = append(calls, call), append(refusals, r)
		}
		return true
	})
	for i, call := range calls {
		if g.onRefusal != nil {
			g.onRefusal(refusals[i], call.ID, false)
		}
		g.blocked.remove(call)
		sink.Unblock(call.ID).Err(refusals[i].Err)
	}
	return steps
}

// limitsOf returns the user whose restrictions apply to the keys and commands that a call's arguments do not show, and
// the level whose rules apply. applying is false for a read outside the log. The user is nil if there are no
// restrictions.
func (g *Gate) limitsOf(applying bool) (u *ACLUser, level int) {
	switch {
	case !applying:
		return g.reads.user, Level
	case g.entry.user == "":
		return nil, g.entry.level
	}
	if u = g.users.named(g.entry.user); u == nil { // the user was deleted after it sent the request
		u = newACLUser(g.entry.user)
	}
	return u, g.entry.level
}

// denied returns the error of a call that the script's user may not make; "": the user may make the call.
func (h *scriptHost) denied(cmd *Command, args [][]byte) string {
	u, level := h.caller.e.Gate.limitsOf(h.caller.applying)
	if u == nil {
		return ""
	}
	d, _ := u.checkAt(level, h.db, cmd, args)
	if d == Allowed {
		return ""
	}
	return "ERR ACL failure in script: " + strings.TrimPrefix(string(d.Reply(u.Name, cmd, "")), "NOPERM ")
}
