// Package startup decides what a starting node proposes to its cluster.
//
// The password of the user default and the cluster-wide directives are replicated state, which commands change. A node
// must not put back the values of its configuration file at every restart. So each node keeps a Record of the values
// that it was last started with, and proposes only those that the operator has changed since. Package
// engine/internal/requirepass then judges a proposed password when the entry is applied.
package startup

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/laurocaetano/foxtail/engine"
)

// Record is what a node remembers of its previous start. The node's identity holds the text of the Record, and
// protects it with a version and a checksum.
type Record struct {
	// password is the hash of the last configured requirepass, or the marker "restored". It is empty before the first
	// start.
	password string
	revision uint64 // revision identifies the last change of the users at the time when password was recorded.
	// hasHistory is true once the node has run at feature level 6 or higher. Only from that level on does the cluster
	// remember former passwords.
	hasHistory bool
	isAbsent   bool // the previous start had no requirepass
	isUnused   bool // the node joined with other credentials, so password may never have been the cluster's

	settings map[string]string // the cluster-wide directives
}

// restored is the whole text of the Record in a directory that cluster.Restore has made.
const restored = "restored"

// The text of a Record has the password on its first line, and then one line "name value" for each directive. The
// other fields are written like directives, which earlier versions ignore after a rollback.
const (
	revisionLine = "requirepass-revision"
	absentLine   = "requirepass-absent"
	unusedLine   = "requirepass-unused"
)

// Parse reads the result of Record.String. An empty text gives the Record of a node that was never started.
func Parse(text string) Record {
	lines := strings.Split(text, "\n")
	r := Record{password: lines[0], settings: map[string]string{}}
	for _, line := range lines[1:] {
		switch name, value, _ := strings.Cut(line, " "); name {
		case revisionLine:
			r.revision, _ = strconv.ParseUint(value, 10, 64) // 0 is the strictest revision
			r.hasHistory = true
		case absentLine:
			r.isAbsent = true
		case unusedLine:
			r.isUnused = true
		default:
			r.settings[name] = value
		}
	}
	return r
}

// String returns the text that the node keeps for its next start.
func (r *Record) String() string {
	lines := []string{r.password}
	if r.hasHistory {
		lines = append(lines, revisionLine+" "+strconv.FormatUint(r.revision, 10))
	}
	if r.isAbsent {
		lines = append(lines, absentLine+" yes")
	}
	if r.isUnused {
		lines = append(lines, unusedLine+" yes")
	}
	for _, name := range slices.Sorted(maps.Keys(r.settings)) {
		lines = append(lines, name+" "+r.settings[name])
	}
	return strings.Join(lines, "\n")
}

// ChangedSettings returns the cluster-wide directives whose values differ from those of the previous start. A directive
// that the previous version did not know has not changed.
func (r *Record) ChangedSettings(given map[string]string) map[string]string {
	changed := map[string]string{}
	for name, value := range given {
		if old, known := r.settings[name]; known && old != value {
			changed[name] = value
		}
	}
	return changed
}

// KeepSettings records the cluster-wide directives with which this process was started. Call KeepSettings after
// applying the directives that have changed since the previous start.
func (r *Record) KeepSettings(given map[string]string) { r.settings = given }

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

// isChangedTo reports whether the operator has given the node another requirepass since its previous start.
func (r *Record) isChangedTo(p Password) bool {
	return r.password != "" && p.IsGiven && (r.password != p.recorded() || r.isAbsent && p.Hash == "")
}

// IsEdited reports whether the operator has changed or removed requirepass since the previous start. Unlike Propose, it
// does not depend on how much of its log the node has replayed.
func (r *Record) IsEdited(p Password) bool {
	return r.isChangedTo(p) || r.password != "" && !p.IsGiven && !r.isAbsent && r.previous().Hash != ""
}

// previous returns the last requirepass that was given.
func (r *Record) previous() Password {
	if r.password == (Password{}).recorded() {
		return Password{}
	}
	return Password{Hash: r.password}
}

func (r *Record) isUnusedAt(n Node) bool {
	return r.isUnused || r.password == "" && n.JoinedWithOtherCredentials && !n.IsAlone
}

// BeginHistory records the requirepass of a node's first start, which then counts as unchanged. It does nothing at
// later starts.
func (r *Record) BeginHistory(n Node, state *engine.Engine) {
	if r.password == "" {
		r.isUnused = r.isUnusedAt(n)
		r.password, r.isAbsent, r.revision = n.Password.recorded(), !n.Password.IsGiven, state.UsersChanged()
	}
}

// KeepPassword records the requirepass of this start, after its proposal was judged or found unnecessary.
//
// An absent line keeps the previous value while the cluster has a password, so that the same line can come back
// without counting as a new password.
func (r *Record) KeepPassword(n Node, state *engine.Engine) {
	isRemoved := !n.Password.IsGiven && n.Password.IsAcceptedBy(state.User("default"))
	if r.password == restored || r.isChangedTo(n.Password) || isRemoved && r.password != n.Password.recorded() {
		r.password, r.revision, r.isUnused = n.Password.recorded(), state.UsersChanged(), false
	}
	r.isAbsent, r.hasHistory = !n.Password.IsGiven, true
}
