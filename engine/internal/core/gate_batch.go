package core

import (
	"bytes"
	"encoding/binary"

	"github.com/laurocaetano/foxtail/engine/internal/feature"
)

// A batch says by which permit its operations were admitted. A node cannot know at which level its batch will be
// applied, because the node may be behind, and the level may rise while the batch is on its way. So the notes are
// written at every level, in a form that older versions skip: each note is an opAs whose name begins with a zero byte,
// which no user's name does, and a second opAs with the empty name cancels the first. Below level 6, notes are ignored.
//
//	note     = 7 length 0 (admitted | request | receivers) 7 0
//	admitted = 1 revision born name: holds for the following commands and transactions of the batch
//	request  = 2 categories (length command) argument: the next operation stands for this session command
//
// All other operations are the node's own, and are never checked. script_receivers.go describes the third kind of note.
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
	user           []byte
	born, revision uint64
	holds          bool // the batch that is being applied has named this permit, and the permit is a user's
}

// Admit records that the commands and transactions added from now on passed the permission check of p. A batch starts
// with the nil Permit. Call Admit before AsUser. Admit adds nothing if p is already the batch's current permit.
func (b *BatchWriter) Admit(p *Permit) {
	if p != b.permit {
		b.changePermit(p)
	}
}

func (b *BatchWriter) changePermit(p *Permit) {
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

func (p *Permit) appendNote(dst []byte) []byte {
	if p == nil {
		p = &Permit{}
	}
	head := binary.AppendUvarint(binary.AppendUvarint([]byte{0, noteAdmitted}, p.Revision), p.Born)
	return appendNote(dst, head, p.User)
}

func appendNote(dst, head []byte, rest string) []byte {
	dst = binary.AppendUvarint(append(dst, opAs), uint64(len(head)+len(rest)))
	return append(append(append(dst, head...), rest...), opAs, 0)
}

// Request records that the next operation comes from a command that the session layer implements, such as ACL SETUSER,
// or is a transaction that contains such a command. These commands are not in the engine's command table, so the batch
// carries the name and categories for the permission check. Call Request after Admit and before AsUser, once for each
// such command.
func (b *BatchWriter) Request(cmd *Command, args [][]byte) {
	if b.permit == nil || cmd.Flags&NoAuth != 0 {
		return
	}
	argument := ""
	if !cmd.IsSub() && len(args) > 1 && len(args[1]) <= noteArgumentMax {
		argument = string(args[1])
	}
	const categories = ^(CatBloom - 1) & (1<<SessionFlags - 1)
	head := binary.AppendUvarint([]byte{0, noteRequest}, uint64(cmd.Categories()&categories))
	b.data = appendNote(b.data, appendText(head, cmd.Name), argument)
}

// repeatsNote reports whether the opAs operation at r repeats the most recently decoded permit, and skips the
// operation if so. Decoding the permit for each batch would cost 1 % of the instructions of pipelined writes.
func (g *Gate) repeatsNote(r *batchReader) bool {
	a := &g.admitted
	if len(a.user) == 0 || a.revision != g.users.changed || !bytes.HasPrefix(r.data[r.pos:], a.note) {
		return false
	}
	r.pos += len(a.note)
	a.holds, g.renewed = true, nil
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
		a := &g.admitted
		a.revision, a.born = r.uint(), r.uint()
		a.note = append(append(a.note[:0], r.data...), opAs, 0)
		a.user = a.note[r.pos:len(r.data)]
		a.holds = len(a.user) > 0
		g.renew()
	case noteRequest:
		categories := Flags(r.uint())
		name := r.bytes()
		if p := g.renewed; p != nil && p.Limits != nil && g.refused.Err == "" {
			// The command has the category @fast or @slow by this flag.
			if categories&CatFast != 0 {
				categories |= Fast
			}
			row := sessionRow(string(name), -1, categories)
			g.refused = p.checkAt(g.entry.level, AnyDB, row, [][]byte{name, r.data[r.pos:]})
		}
	case noteReceivers:
		g.entry.receivers = r.data[r.pos:]
	default:
		r.fail("kind")
	}
	if r.err != nil {
		batch.fail("a note on permissions is damaged")
	}
}

// endEntry forgets the user whose permissions applied to the finished log entry, so that the next entry is not checked
// against them.
func (g *Gate) endEntry() { g.admitted.holds, g.renewed = false, nil }
