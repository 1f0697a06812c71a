package startup

import (
	"slices"

	"github.com/laurocaetano/foxtail/engine"
)

// Password is the requirepass of a configuration.
type Password struct {
	IsGiven bool   // the configuration has the directive, which may be empty
	Hash    string // empty if the directive is absent or empty
}

// NewPassword returns the Password for the value of the directive.
func NewPassword(value string, isGiven bool) Password {
	if value == "" {
		return Password{IsGiven: isGiven}
	}
	return Password{IsGiven: true, Hash: engine.HashPassword([]byte(value))}
}

// recorded returns the hash that a Record stores for the password. An empty password gets the hash of the empty
// string, because "" in a Record means that the node was never started.
func (p Password) recorded() string {
	if p.Hash == "" {
		return engine.HashPassword(nil)
	}
	return p.Hash
}

// Rule returns the ACL rule that gives a user this password.
func (p Password) Rule() string {
	if p.Hash == "" {
		return "nopass"
	}
	return "#" + p.Hash
}

// IsAcceptedBy reports whether the user has this password, or needs none if the Password is empty. A nil user needs no
// password.
func (p Password) IsAcceptedBy(user *engine.ACLUser) bool {
	if user == nil || user.NoPass {
		return p.Hash == ""
	}
	return slices.Contains(user.Passwords, p.Hash)
}

// Node describes the starting node.
type Node struct {
	ID       string
	Password Password
	IsAlone  bool // the cluster has no other member
	// JoinedWithOtherCredentials is true if the node did not bootstrap its cluster, and has join-user or
	// join-password.
	JoinedWithOtherCredentials bool
}

// Propose decides whether a starting node should propose its requirepass as the cluster's password. If so, it returns
// the proposal and true. state is the node's copy of the replicated state.
func (r *Record) Propose(n Node, state *engine.Engine) (p engine.PasswordProposal, ok bool) {
	p = engine.PasswordProposal{Node: n.ID, Hash: n.Password.Hash, Condition: engine.ProposeAlways, Since: r.revision}
	user := state.User("default")
	switch _, source := engine.UsersHistory(state); {
	case r.password == restored:
		return p, n.Password.IsGiven
	case n.IsAlone && source == n.ID:
		// A single node follows its configuration as Redis does, even if the line was removed. But a line that was
		// removed while the node had other members must not remove the password when those members leave.
		return p, !n.Password.IsAcceptedBy(user) && (n.Password.IsGiven || !r.isAbsent)
	case r.isChangedTo(n.Password):
		// If the password has changed at an older feature level, nobody knows whether the value has been revoked.
		p.Condition = engine.ProposeIfNew
		return p, r.hasHistory || user == nil || r.previous().IsAcceptedBy(user)
	}
	// A new or upgraded cluster has no password in its log yet. A node that joined with its requirepass may fill that
	// gap, because a member has accepted the same password.
	p.Condition = engine.ProposeIfUnset
	return p, user == nil && p.Hash != "" && !r.isUnusedAt(n)
}

// IsOverridden reports whether a line for the user default keeps a node from proposing its requirepass. As in Redis,
// such a line overrides requirepass. But a restored node applies no line, so the node must propose a password on which
// the line and requirepass agree, and which the backup lacks. Other nodes could not join otherwise.
func (r *Record) IsOverridden(p Password, f File, state *engine.Engine) bool {
	line, hasLine := f.Lines[defaultUser]
	if !hasLine || r.password != restored {
		return hasLine
	}

	configured, fault := engine.ParseACLUser(line, nil)
	return fault != "" || !p.IsAcceptedBy(configured) || p.IsAcceptedBy(state.User("default"))
}

// isChangedTo reports whether the operator has given the node another requirepass since its previous start.
func (r *Record) isChangedTo(p Password) bool {
	isFirstStart := r.password == ""
	if isFirstStart || !p.IsGiven {
		return false
	}

	// An absent and an empty requirepass can have the same recorded hash.
	isEmptyValueAdded := r.isAbsent && p.Hash == ""
	return r.password != p.recorded() || isEmptyValueAdded
}

// IsEdited reports whether the operator has changed or removed requirepass since the previous start. Unlike Propose, it
// does not depend on how much of its log the node has replayed.
func (r *Record) IsEdited(p Password) bool {
	if r.isChangedTo(p) {
		return true
	}

	wasGiven := r.password != "" && !r.isAbsent
	return wasGiven && !p.IsGiven && r.previous().Hash != ""
}

// previous returns the last requirepass that was given.
func (r *Record) previous() Password {
	if r.password == (Password{}).recorded() {
		return Password{}
	}
	return Password{Hash: r.password}
}

// isUnusedAt reports whether the node has joined with other credentials, at this start or an earlier one, so that the
// node's requirepass may never have been the cluster's password.
func (r *Record) isUnusedAt(n Node) bool {
	if r.isUnused {
		return true
	}

	isFirstStart := r.password == ""
	return isFirstStart && n.JoinedWithOtherCredentials && !n.IsAlone
}

// BeginHistory records the requirepass of a node's first start, which then counts as unchanged. It does nothing at
// later starts.
func (r *Record) BeginHistory(n Node, state *engine.Engine) {
	if r.password == "" {
		r.isUnused = r.isUnusedAt(n)
		r.password = n.Password.recorded()
		r.isAbsent = !n.Password.IsGiven
		r.revision = state.UsersChanged()
	}
}

// KeepPassword records the requirepass of this start, after its proposal was judged or found unnecessary.
//
// An absent line keeps the previous value while the cluster has a password, so that the same line can come back
// without counting as a new password.
func (r *Record) KeepPassword(n Node, state *engine.Engine) {
	isRemoved := !n.Password.IsGiven && n.Password.IsAcceptedBy(state.User("default"))
	isNew := r.password == restored || r.isChangedTo(n.Password)
	if isNew || isRemoved && r.password != n.Password.recorded() {
		r.password = n.Password.recorded()
		r.revision = state.UsersChanged()
		r.isUnused = false
	}

	r.isAbsent = !n.Password.IsGiven
	r.hasHistory = true
}
