package core

import "encoding/binary"

// A batch says by which permit its operations were admitted. A node cannot know at which level its batch will be
// applied, because the node may be behind, and the level may rise while the batch is on its way. So the notes are
// written at every level, in a form that older versions skip: each note is an opAs whose name begins with a zero byte,
// which no user's name does, and a second opAs with the empty name cancels the first. Below level 6, notes are ignored.
//
//	note     = 7 length 0 (admitted | request) 7 0
//	admitted = 1 revision born name: holds for the following commands and transactions of the batch
//	request  = 2 categories (length command) argument: the next operation stands for this session command
//
// All other operations are the node's own, and are never checked.
const (
	noteAdmitted = 1
	noteRequest  = 2

	// noteArgumentMax bounds the argument in a request. The argument matters only to a rule such as +select|1.
	noteArgumentMax = 256
)

// admission is the permit that a batch names.
type admission struct {
	user           []byte // points into the entry; empty: the node itself
	born, revision uint64
}

// Admit states that p has admitted the commands and transactions that are added from now on. A batch begins with the
// nil Permit. Call Admit before AsUser. Admit adds nothing if p equals the previous permit.
func (b *BatchWriter) Admit(p *Permit) {
	if p != b.permit {
		b.changePermit(p)
	}
}

func (b *BatchWriter) changePermit(p *Permit) {
	before := b.permit
	if b.permit = p; p == nil {
		p = &Permit{}
	} else if before != nil && p.Revision == before.Revision && p.Identity == before.Identity {
		return
	}
	var room [2 + 2*binary.MaxVarintLen64]byte
	b.note(binary.AppendUvarint(binary.AppendUvarint(append(room[:0], 0, noteAdmitted), p.Revision), p.Born), p.User)
}

// Request states that the next operation stands for a command that sessions run, such as ACL SETUSER, or is a
// transaction that contains such a command. The engine has no rows for these commands, so the batch carries what the
// permission check needs of the row. Call Request after Admit and before AsUser, once for each such command.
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
	b.note(appendText(head, cmd.Name), argument)
}

func (b *BatchWriter) note(head []byte, rest string) {
	b.begin(opAs)
	b.ops-- // an attribute is no operation of its own
	b.uint(uint64(len(head) + len(rest)))
	b.data = append(append(append(b.data, head...), rest...), opAs, 0)
}

// readNote reads a note of a batch, without its leading zero byte.
func (g *Gate) readNote(batch *batchReader, note []byte) {
	if g.entry.level < gateLevel {
		return
	}
	r := batchReader{data: note}
	switch r.uint() {
	case noteAdmitted:
		g.admitted.revision, g.admitted.born = r.uint(), r.uint()
		g.admitted.user = note[r.pos:]
		g.renew()
	case noteRequest:
		categories, name := Flags(r.uint()), r.bytes()
		if p := g.renewed; p != nil && p.Limits != nil && g.refused.Err == "" {
			// The command has the category @fast or @slow by this flag.
			if categories&CatFast != 0 {
				categories |= Fast
			}
			row := sessionRow(string(name), -1, categories)
			g.refused = p.checkAt(g.entry.level, AnyDB, row, [][]byte{name, note[r.pos:]})
		}
	default:
		r.fail("kind")
	}
	if r.err != nil {
		batch.fail("a note on permissions is damaged")
	}
}

// endEntry forgets the admission, which points into the entry.
func (g *Gate) endEntry() { g.admitted.user, g.renewed = nil, nil }
