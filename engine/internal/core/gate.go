package core

import (
	"bytes"
	"encoding/binary"
	"strings"

	"github.com/laurocaetano/foxtail/engine/internal/blocking"
	"github.com/laurocaetano/foxtail/engine/internal/feature"
)

// A node checks a request's permissions against its own copy of the ACL users, which may be behind the cluster. The
// result of that admission check holds for one revision of the users only. From level 6 on, the gate therefore repeats
// the check where the request takes effect:
//
//   - G1 A batch names the identity and the revision by which its operations were admitted. If that
//     revision is still current when an operation is applied, nothing is checked. Otherwise every node checks the
//     operation again, and a refused operation changes nothing.
//   - G2 A blocked call keeps its identity. The operation that changes the users ends the calls that are no longer
//     allowed, so no element is popped for them.
//
// etcd refuses every entry with an old revision instead. Checking again needs no retry by the client, and keeps the
// order of a pipeline.

// Gate enforces ACL permissions in the engine. It hands out Permits, which are snapshots of a user's permissions. If
// the users have changed since a node accepted a write or a blocked call, Gate checks that request again.
type Gate struct {
	// These describe the current operation of the entry that is being applied.
	admission admission
	// recheckPermit holds the user's current permissions if the users have changed since admission. It is nil if the
	// check at admission is still valid.
	recheckPermit *Permit
	// sessionRefusal is the permission failure of the session command, such as ACL SETUSER, that produced the
	// operation.
	sessionRefusal Refusal

	// permits has the permits of existing users by name. Sessions of one user share a permit, so that a batch can
	// compare permits by their addresses, and a request by HTTP need not allocate one.
	permits     map[string]*Permit
	onRefusal   func(r Refusal, blockedID uint64, context string)
	onPostponed func(sink Sink, op, usedMax int, ahead func(e *Engine, nowMs int64) int, encode func(*BatchWriter))

	entry   *currentEntry
	users   *users
	blocked *blockedCalls
	reads   *reads
}

// Permit returns a snapshot of the current ACL permissions of the user id. If the user "default" is not among the
// replicated users, it has all permissions, because a node's configuration sets only that user's password.
func (g *Gate) Permit(id Identity) *Permit {
	u := g.users.named(id.User)
	// A cached permit is valid while the users are unchanged. Born is the ACL revision that created the user.
	if p := g.permits[id.User]; p != nil && p.user == u && p.Born == id.Born && p.Revision == g.users.revision {
		return p
	}

	p := &Permit{Identity: id, Revision: g.users.revision, user: u}
	switch {
	case u == nil && id.User == "default":
		// Limits stays nil, which means that the user has no restrictions.
	case u == nil || u.createdRevision != id.Born:
		// The user was deleted. A user with another createdRevision is a new user with the same name.
		p.Limits, p.Deleted = newACLUser(id.User), true
		return p
	case !u.Everything():
		p.Limits = u
	}

	if g.permits == nil {
		g.permits = map[string]*Permit{}
	}
	p.note = p.appendNote(nil)
	g.permits[id.User] = p
	return p
}

// Observe sets two callbacks for operations that do not run. Either may be nil, and neither may change state.
//
// The refused callback reports each operation, blocked call and command of a script that fails the permission check. It
// is called after Sink.Reply for an operation, with blockedID 0, and before Sink.Unblock for a blocked call. context is
// "toplevel", "multi" or "lua", as in ACL LOG.
//
// The postponed callback reports an operation that must wait until eviction has freed memory (memory_postpone.go).
// Such an operation gets no reply yet. To retry the operation, the callback calls encode, which adds the operation to
// another batch.
//
// One entry may postpone several operations of a client session. For the operation that lacks room, usedMax says how
// far Engine.MemoryUsed must fall before the other batch is proposed. For an operation that is postponed only to keep
// the order, usedMax is 0, and the engine does not call Sink.Reply. The function ahead may be kept, and returns the
// number of postponed writes that other nodes should retry first.
func (g *Gate) Observe(refused func(r Refusal, blockedID uint64, context string),
	postponed func(sink Sink, op, usedMax int, ahead func(e *Engine, nowMs int64) int, encode func(*BatchWriter))) {
	g.onRefusal, g.onPostponed = refused, postponed
}

// updateRecheckPermit sets g.recheckPermit to the user's current permissions if the ACL users have changed since a node
// admitted the following operations, and to nil otherwise. It is called when the batch switches to another permit, and
// when an operation has changed the users.
func (g *Gate) updateRecheckPermit() {
	g.recheckPermit = nil
	if a := &g.admission; a.isActive && a.revision != g.users.revision {
		g.recheckPermit = g.Permit(Identity{string(a.user), a.createdRevision})
	}
}

// recheckCommand tests a command of the current operation against the user's current permissions. REQUIRES:
// g.recheckPermit != nil.
func (g *Gate) recheckCommand(db int, args [][]byte) Refusal {
	// The user may have had no restrictions at admission. Then the operation does not name a user for its scripts.
	g.entry.user = ""
	if g.recheckPermit.Limits == nil {
		return Refusal{}
	}
	g.entry.user = g.recheckPermit.User
	cmd, fault := g.entry.resolveCommand(args)
	if fault != "" {
		return Refusal{} // the command cannot run, and replies with that error
	}
	return g.recheckPermit.checkAtLevel(g.entry.level, db, cmd, args)
}

// refusesCommand reports whether the user's current permissions forbid the next command in r, whose opcode has been
// read. If so, it skips the command and replies with the error. REQUIRES: g.recheckPermit != nil.
func (g *Gate) refusesCommand(r *batchReader, sink Sink, op int) bool {
	lookahead := *r
	refusal := g.recheckCommand(lookahead.command(nil))
	if lookahead.err != nil || refusal.Err == "" {
		return false
	}
	*r = lookahead
	// The argument false says that the refused command is not part of a transaction.
	return g.refuse(refusal, sink.Reply(op), false)
}

// execRequest holds the command description and the arguments with which the permission to run EXEC is checked.
var execRequest = struct {
	row  *Command
	args [][]byte
}{sessionRow("exec", 1, CatTransaction), [][]byte{[]byte("exec")}}

// refusesExec reports whether the user's current permissions forbid EXEC or any queued command. If so, it replies with
// the error, and no command of the transaction may run.
func (g *Gate) refusesExec(queued []Queued, reply Reply) bool {
	var r Refusal
	for i := 0; i < len(queued) && r.Err == ""; i++ {
		r = g.recheckCommand(queued[i].DB, queued[i].Args)
	}
	if r.Err == "" && g.recheckPermit.Limits != nil {
		r = g.recheckPermit.checkAtLevel(g.entry.level, AnyDB, execRequest.row, execRequest.args)
	}
	return g.refuse(r, reply, true)
}

// skipRefused skips an operation and replies with the permission error in g.sessionRefusal. It is used when the user
// may no longer run the session command, such as ACL SETUSER, that produced the operation.
func (g *Gate) skipRefused(r *batchReader, kind byte, sink Sink, op int) {
	refused := g.sessionRefusal
	g.sessionRefusal = Refusal{}
	r.decodeOp(kind)
	if r.err == nil {
		g.refuse(refused, sink.Reply(op), kind == opExec)
	}
}

// refuse replies with the error in r and returns true. If r holds no error, refuse only returns false.
func (g *Gate) refuse(r Refusal, reply Reply, inExec bool) bool {
	if r.Err == "" {
		return false
	}
	if inExec {
		g.report(r, 0, "multi")
		r.Err = errDiscarded + r.Err
	} else {
		g.report(r, 0, "toplevel")
	}
	reply.Err(r.Err)
	return true
}

// report passes a refusal to the callback of Observe, if there is one.
func (g *Gate) report(r Refusal, blockedID uint64, context string) {
	if g.onRefusal != nil {
		g.onRefusal(r, blockedID, context)
	}
}

// onUsersChanged is called after an operation has changed the users. It ends the blocked calls that are no longer
// allowed, and returns the steps that this took. Calls that blocked below level 6 have no identity, and stay.
func (g *Gate) onUsersChanged(sink Sink) (steps int) {
	g.permits = nil
	g.updateRecheckPermit()

	var refusedCalls []*blocking.Call
	var refusals []Refusal
	g.blocked.calls.Scan(func(call *blocking.Call) bool {
		steps++
		if call.User == "" {
			return true
		}
		p := g.Permit(Identity{call.User, call.Born})
		if p.Limits == nil {
			return true
		}

		steps += len(call.Args)
		if r := p.checkAtLevel(g.entry.level, clientDB(call.DB), commandOf(call), call.Args); r.Err != "" {
			refusedCalls, refusals = append(refusedCalls, call), append(refusals, r)
		}
		return true
	})

	for i, call := range refusedCalls {
		g.report(refusals[i], call.ID, "toplevel")
		g.blocked.remove(call)
		sink.Unblock(call.ID).Err(refusals[i].Err)
	}
	return steps
}

// restrictedUser returns the ACL user and the feature level for permission checks during a command, which cover keys
// and commands that the arguments do not name. The user is nil if there are no restrictions. Pass false for applying if
// the command is a read outside the log.
func (g *Gate) restrictedUser(applying bool) (u *ACLUser, level int) {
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

// refusalOf checks a command against the permissions of the script's user, and returns the zero Refusal if the user may
// run the command.
func (h *scriptHost) refusalOf(cmd *Command, args [][]byte) Refusal {
	u, level := h.caller.e.Gate.restrictedUser(h.caller.applying)
	if u == nil {
		return Refusal{}
	}
	denial, object := u.checkAtLevel(level, h.db, cmd, args)
	return Refusal{denial, object, denial.Reply(u.Name, cmd, "")}
}

// checkPermission returns the ACL error for a command that a script calls, and reports the refusal. The result is "" if
// the script's user may run the command.
func (h *scriptHost) checkPermission(cmd *Command, args [][]byte) string {
	r := h.refusalOf(cmd, args)
	if r.Denial == Allowed {
		return ""
	}
	h.caller.e.Gate.report(r, 0, "lua")
	return "ERR ACL failure in script: " + strings.TrimPrefix(string(r.Err), "NOPERM ")
}

// A batch says by which permit its operations were admitted. A node cannot know at which level its batch will be
// applied, because the node may be behind, and the level may rise while the batch is on its way. So the notes are
// written at every level, in a form that older versions skip: each note is an opAsUser whose name begins with a zero
// byte, which no user's name does, and a second opAsUser with the empty name cancels the first. Below level 6, notes
// are ignored.
//
//	note     = 7 length 0 (admitted | request | receivers) 7 0
//	admitted = 1 revision createdRevision name: holds for the following commands and transactions of the batch
//	request  = 2 categories (length command) argument: the next operation stands for this session command
//
// All other operations are the node's own, and are never checked. script_session.go describes the third kind of note.
const (
	noteAdmitted  = 1
	noteRequest   = 2
	noteReceivers = 3

	// noteArgumentMax limits the length of the command argument that BatchWriter.Request records for the ACL check.
	// The argument matters only to a rule such as +select|1.
	noteArgumentMax = 256
)

// admission identifies the user and the ACL revision under which the current operations of a batch were admitted.
// Consecutive batches usually name the same permit, so the decoded value is kept between entries.
type admission struct {
	note []byte // note is a copy of the encoded permit, starting at its length prefix.
	// user is the user's name, and points into note. It is empty for the node's own operations.
	user                      []byte
	createdRevision, revision uint64
	isActive                  bool // the batch that is being applied has named this permit, and the permit is a user's
}

// Admit records that the commands and transactions added from now on passed the permission check of p. A batch starts
// with the nil Permit. Call Admit before AsUser. Admit adds nothing if p is already the batch's current permit.
func (b *BatchWriter) Admit(p *Permit) {
	if p != b.permit {
		b.changePermit(p)
	}
}

// changePermit makes p the batch's current permit, and appends the record that names p's user and ACL revision for the
// following operations. A permit from Gate.Permit has that record encoded already.
func (b *BatchWriter) changePermit(p *Permit) {
	// A batch begins with its feature level.
	if len(b.data) == 0 {
		b.data = append(b.data, Level)
	}
	b.permit = p
	if p != nil && p.note != nil {
		b.data = append(b.data, p.note...)
	} else {
		b.data = p.appendNote(b.data)
	}
}

// appendNote appends the batch record that names the permit's user and ACL revision. A nil permit has the empty user
// name, which stands for the node itself.
func (p *Permit) appendNote(dst []byte) []byte {
	if p == nil {
		p = &Permit{}
	}
	head := binary.AppendUvarint(binary.AppendUvarint([]byte{0, noteAdmitted}, p.Revision), p.Born)
	return appendNote(dst, head, p.User)
}

// appendNote appends a note on permissions to a batch. The note is an opAsUser whose name is head followed by rest. A
// second opAsUser with the empty name cancels the first, so that older versions ignore the note.
func appendNote(dst, head []byte, rest string) []byte {
	dst = binary.AppendUvarint(append(dst, opAsUser), uint64(len(head)+len(rest)))
	return append(append(append(dst, head...), rest...), opAsUser, 0)
}

// Request records that the next operation comes from a command that the session layer implements, such as ACL SETUSER,
// or is a transaction that contains such a command. These commands are not in the engine's command table, so the batch
// carries the name and categories for the permission check. Call Request after Admit and before AsUser, once for each
// such command.
func (b *BatchWriter) Request(cmd *Command, args [][]byte) {
	if b.permit == nil || cmd.Flags&NoAuth != 0 {
		return
	}
	// The first argument matters only to an ACL rule such as +select|1.
	argument := ""
	if !cmd.IsSub() && len(args) > 1 && len(args[1]) <= noteArgumentMax {
		argument = string(args[1])
	}
	const categoryMask = ^(CatBloom - 1) & (1<<SessionFlags - 1)
	head := binary.AppendUvarint([]byte{0, noteRequest}, uint64(cmd.Categories()&categoryMask))
	b.data = appendNote(b.data, appendText(head, cmd.Name), argument)
}

// skipRepeatedNote reports whether the opAsUser operation at r repeats the most recently decoded permit, and skips the
// operation if so. Decoding the permit for each batch would cost 1 % of the instructions of pipelined writes.
func (g *Gate) skipRepeatedNote(r *batchReader) bool {
	a := &g.admission
	if len(a.user) == 0 || a.revision != g.users.revision || !bytes.HasPrefix(r.data[r.pos:], a.note) {
		return false
	}
	r.pos += len(a.note)
	a.isActive, g.recheckPermit = true, nil
	return true
}

// readNote decodes a batch record that says which user or command the following permission checks apply to, and stores
// the result in g. BatchWriter.Admit and BatchWriter.Request write these records. The record, without its terminator,
// is batch.data[from:batch.pos].
func (g *Gate) readNote(batch *batchReader, from int) {
	if g.entry.level < feature.PermissionGate {
		return
	}

	r := batchReader{data: batch.data[from:batch.pos]}
	r.uint() // the length
	r.uint() // the zero byte

	switch r.uint() {
	case noteAdmitted:
		a := &g.admission
		a.revision, a.createdRevision = r.uint(), r.uint()
		// Keep the encoded note with its terminator, so that skipRepeatedNote can recognize the note without decoding
		// it. The rest of the record is the user's name, which is empty for the node's own operations.
		a.note = append(append(a.note[:0], r.data...), opAsUser, 0)
		a.user = a.note[r.pos:len(r.data)]
		a.isActive = len(a.user) > 0
		g.updateRecheckPermit()
	case noteRequest:
		categories := Flags(r.uint())
		name := r.bytes()
		// g.recheckPermit is nil unless the users have changed since the node checked the request.
		if p := g.recheckPermit; p != nil && p.Limits != nil && g.sessionRefusal.Err == "" {
			// Command.Categories would add @slow to a command without the flag Fast.
			if categories&CatFast != 0 {
				categories |= Fast
			}
			row := sessionRow(string(name), -1, categories)
			g.sessionRefusal = p.checkAtLevel(g.entry.level, AnyDB, row, [][]byte{name, r.data[r.pos:]})
		}
	case noteReceivers:
		// This record is not about permissions. PUBLISH in a script takes its number of receivers from the record.
		g.entry.receiversNote = r.data[r.pos:]
	default:
		r.fail("kind")
	}

	if r.err != nil {
		batch.fail("a note on permissions is damaged")
	}
}

// endEntry forgets the user whose permissions applied to the finished log entry, so that the next entry is not checked
// against them.
func (g *Gate) endEntry() { g.admission.isActive, g.recheckPermit = false, nil }
