package core

import (
	"slices"

	"github.com/laurocaetano/foxtail/engine/internal/feature"
	"github.com/laurocaetano/foxtail/engine/internal/requirepass"
)

// From level 6 on, the requirepass of a node reaches the user default through the log. Package requirepass has the
// rules, and this file connects them to the users.
const (
	adminRequirepass = "requirepass" // an opAdmin with the words of a requirepass.Proposal
	blockRequirepass = 30            // a block of a snapshot with the requirepass.History, unless that is empty
)

// ProposePassword adds an operation that offers a node's requirepass as the default user's password. REQUIRES: the log
// has reached level 6.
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

// applyProposal sets the default user's password to a node's requirepass, if the password history accepts the
// proposal. Only passwords change, so a disabled user stays disabled.
func (u *users) applyProposal(r *batchReader, words []string, reply Reply) {
	p, ok := requirepass.Parse(words)
	if !ok || u.entry.level < feature.RequirepassProposals {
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

// recordCommand updates the requirepass history after an ACL command. Its argument holds the users from before the
// command.
func (u *users) recordCommand(was users) {
	if u.entry.level >= feature.RequirepassProposals && !slices.Equal(was.list, u.list) {
		u.history.OnlyProposals = false
		u.history.Record(was.defaultPasswords(), u.defaultPasswords(), u.changed, "")
	}
}

// keepingDefault prepends the current default user to the lines of an ACL file, from level 6 on. A file that omits
// that user then leaves the user unchanged, instead of removing the password.
func (u *users) keepingDefault(lines []string) []string {
	if user := u.named("default"); user != nil && u.entry.level >= feature.RequirepassProposals {
		return append([]string{user.Describe()}, lines...)
	}
	return lines
}

func (u *users) writeHistory(b *blockWriter) {
	if !u.history.IsEmpty() {
		b.block(blockRequirepass, appendText(nil, string(u.history.Encode())), nil)
	}
}

// restoreHistory loads the requirepass history from a snapshot if the current block is blockRequirepass.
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
