package core

import (
	"slices"

	"github.com/laurocaetano/foxtail/engine/internal/requirepass"
)

// From level 6 on, the requirepass of a node reaches the user default through the log. Package requirepass has the
// rules, and this file connects them to the users.
const (
	adminRequirepass = "requirepass" // an opAdmin with the words of a requirepass.Proposal
	blockRequirepass = 30            // a block of a snapshot with the requirepass.History, unless that is empty
)

// ProposePassword adds the proposal of a node's requirepass. REQUIRES: the log has reached level 6.
func (b *BatchWriter) ProposePassword(p requirepass.Proposal) {
	b.admin(adminRequirepass, "", nil, requirepass.Words(p))
}

// PasswordSource returns the ID of the node whose requirepass is the password of the user default. The ID is empty if
// a command has set the password.
func PasswordSource(g *Gate) string { return g.users.history.Source }

// UsersAdministered reports whether a command or an aclfile has ever changed a user.
func UsersAdministered(g *Gate) bool {
	return g.users.changed != 0 && !g.users.history.OnlyProposals
}

// defaultPasswords returns the passwords of the user default in the form of package requirepass.
func (u *users) defaultPasswords() []string {
	if user := u.named("default"); user != nil && !user.NoPass {
		return user.Passwords
	}
	return []string{""}
}

// applyProposal changes only the passwords of the user default, so a user that is off stays off.
func (u *users) applyProposal(r *batchReader, words []string, reply Reply) {
	p, ok := requirepass.Parse(words)
	if !ok || u.entry.level < 6 {
		r.fail("proposal of requirepass")
		return
	}
	was, rule := *u, "nopass"
	if p.Hash != "" {
		rule = "#" + p.Hash
	}
	if !u.history.Accepts(p, u.defaultPasswords(), u.named("default") != nil) {
		reply.OK()
		return
	}
	u.set("default", nil, []string{"resetpass", rule}, reply)
	u.history.OnlyProposals = was.changed == 0 || was.history.OnlyProposals
	before := was.defaultPasswords()
	if p.Condition == requirepass.IfUnset {
		before = nil // the nodes have required this password all along
	}
	u.history.Record(before, u.defaultPasswords(), u.changed, p.Node)
}

// recordCommand notes in the history what a command has changed. was are the users before the command.
func (u *users) recordCommand(was users) {
	if u.entry.level >= 6 && !slices.Equal(was.list, u.list) {
		u.history.OnlyProposals = false
		u.history.Record(was.defaultPasswords(), u.defaultPasswords(), u.changed, "")
	}
}

// keepingDefault returns the lines of an aclfile after a line for the current user default. A file without that user
// then leaves the user unchanged, instead of removing the password.
func (u *users) keepingDefault(lines []string) []string {
	if user := u.named("default"); user != nil && u.entry.level >= 6 {
		return append([]string{user.Describe()}, lines...)
	}
	return lines
}

func (u *users) writeHistory(b *blockWriter) {
	if !u.history.IsEmpty() {
		b.block(blockRequirepass, appendText(nil, string(u.history.Encode())), nil)
	}
}

// restoreHistory reads the block of the history, if b is at one.
func (u *users) restoreHistory(b *blockReader) {
	if b.err != nil || b.kind != blockRequirepass {
		return
	}
	d, ok := b.decoder(), false
	if u.history, ok = requirepass.Decode(d.take(d.count())); !ok {
		b.fail("the history of requirepass is invalid, or has a newer version")
	}
	d.done()
	b.next()
}
