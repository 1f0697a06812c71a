package resp

import (
	"time"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/internal/flow"
	"github.com/laurocaetano/foxtail/resp/internal/startup"
	"github.com/laurocaetano/foxtail/resp/turn"
)

// nodeStart brings the configuration of a starting node into the log: first the cluster-wide directives, and then
// requirepass. The node proposes only the values that the operator has changed since the last start, so that a restart
// does not undo a change that was made by a command. Package startup selects those values.
type nodeStart struct {
	*env
	access  *access
	layout  *layout
	writes  *writes
	loading *loading
	bell    *turn.Bell

	record   startup.Record
	saved    string            // the text of the record on disk
	save     func(text string) // keeps the record for the next start
	settings map[string]string // the cluster-wide directives of this start; nil once the log has the changed ones

	password startup.Password // password is the requirepass with which the node was started.
	// isPasswordOpen is true until the password's proposal has been applied or found unnecessary.
	isPasswordOpen bool
	// isDelayingStart is true while the node keeps loading until its password is applied.
	isDelayingStart bool
	isProposing     bool   // an operation is in flight
	onUserReset     func() // Options.OnUserReset; nil once the reset is applied
}

// passwordLevel is the lowest feature level at which a starting node can propose its requirepass. At a lower level,
// the node postpones the proposal.
const passwordLevel = 6

// startPoll is how often a node that is loading because of its requirepass checks whether it can propose.
const startPoll = 5 * time.Millisecond

func (p *nodeStart) init(e *env, access *access, layout *layout, writes *writes, loading *loading) {
	*p = nodeStart{env: e, access: access, layout: layout, writes: writes, loading: loading}
	p.bell = e.proposing.AddIdle(p.turn)
	p.password = startup.NewPassword(e.cfg.Str("requirepass"), e.cfg.Given("requirepass"))
	loading.isDelayed = p.delaysServing
}

// SetStart gives the server the record of the configuration at the node's previous start, so that only changed
// directives are proposed. It must be called before the state is loaded. The server calls save to persist the new
// record.
//
// last is the text most recently passed to save. It is empty at the first start, and "restored" at the first start of
// a restored directory.
func (s *Server) SetStart(last string, save func(given string)) {
	p := &s.start
	p.record, p.saved, p.save = startup.Parse(last), last, save
	p.settings, p.isPasswordOpen = map[string]string{}, true
	for _, pair := range s.cfg.Shared() {
		p.settings[pair.Name] = pair.Value
	}
	p.wake()
}

func (p *nodeStart) wake() { p.bell.Ring() }

// node describes this node for package startup. The node that bootstraps a cluster has the number 1.
func (p *nodeStart) node() startup.Node {
	status := p.replica.Status()
	return startup.Node{
		ID: status.NodeID, Password: p.password,
		IsAlone: len(p.layout.withAdmitted(status.data()).Members) <= 1 && len(p.layout.otherShards()) == 0,

		JoinedWithOtherCredentials: status.Number != 1 && p.cfg.Str("join-user")+p.cfg.Str("join-password") != "",
	}
}

// proposal returns the operation that would make this node's requirepass the cluster's password, and whether the node
// should propose it. Only nodes of the first shard do so, because that shard manages the users. As in Redis, a default
// user in aclfile overrides requirepass.
func (p *nodeStart) proposal(n startup.Node) (engine.PasswordProposal, bool) {
	proposal, ok := p.record.Propose(n, p.engine())
	return proposal, ok && p.layout.isHome() && !startup.HasDefaultUser(p.loading.fileUsers)
}

// delaysServing reports whether a node whose state is restored must keep loading. A single node loads until its new
// requirepass is applied, because connection pools reconnect at once and would get sessions with the old password.
// In a larger cluster the old password is valid at the other nodes until then, so nothing is gained by waiting.
func (p *nodeStart) delaysServing() bool {
	was := p.isDelayingStart
	if p.isDelayingStart = false; p.isPasswordOpen {
		n := p.node()
		proposal, ok := p.proposal(n)
		p.isDelayingStart = n.IsAlone &&
			(p.onUserReset != nil || p.record.IsEdited(p.password) || ok && proposal.Condition == engine.ProposeAlways)
	}
	if p.isDelayingStart && !was {
		p.wake()
	}
	return p.isDelayingStart
}

// turn proposes the node's changed directives, and then its requirepass, one operation at a time. It waits until the
// node knows the current users and members.
func (p *nodeStart) turn(now time.Duration) turn.Wake {
	switch {
	case p.isProposing || p.settings == nil && !p.isPasswordOpen:
	case p.isDelayingStart:
		// A loading node makes no linearizable read, but a sole member that leads has applied the whole log.
		if !p.replica.Status().Ready || !p.proposePassword() {
			return turn.At(now + startPoll)
		}
	case p.gate.Has(flow.Loading) || !p.loading.upToDate:
	case p.settings != nil:
		p.proposeSettings()
	case !p.proposePassword():
		return turn.Each(turn.Never)
	}
	return turn.Idle()
}

// whenApplied calls done when the operation that was just added is applied. After a failure, the next turn tries again.
func (p *nodeStart) whenApplied(done func()) {
	p.isProposing = true
	p.writes.own(func(failed bool) {
		if p.isProposing = false; !failed {
			done()
		}
		p.wake()
	})
}

func (p *nodeStart) proposeSettings() {
	p.access.changes.Begin(p.engine())
	changed := p.record.ChangedSettings(p.settings)
	known, _ := p.engine().Settings()
	for _, name := range engine.EngineSettings {
		if _, set := known[name]; !set && p.cfg.Given(name) {
			changed[name] = p.cfg.Str(name)
		}
	}
	done := func() {
		p.record.KeepSettings(p.settings)
		p.settings = nil
		p.keepRecord()
	}
	if len(changed) == 0 || !p.layout.isHome() || !p.sharesSettings() {
		done()
		p.wake()
		return
	}
	p.writes.batch.enc.SetSettings(changed)
	p.whenApplied(done)
}

// proposePassword proposes a requested reset of the default user, or else this node's requirepass if necessary. It
// returns false if the feature level is still too low, so that the caller must try again.
func (p *nodeStart) proposePassword() bool {
	p.access.changes.Begin(p.engine())
	if p.onUserReset != nil {
		p.resetDefaultUser()
		return true
	}
	if p.engine().Level() < passwordLevel {
		return false
	}
	n := p.node()
	proposal, ok := p.proposal(n)
	done := func() {
		p.record.BeginHistory(n, p.engine())
		p.record.KeepPassword(n, p.engine())
		p.isPasswordOpen, p.isDelayingStart = false, false
		p.logUnusedPassword()
		p.keepRecord()
	}
	if !ok {
		done()
		return true
	}
	p.log.Info("a change of users is requested", "origin", "requirepass at startup", "users", "default")
	p.writes.batch.enc.ProposePassword(proposal)
	p.whenApplied(done)
	return true
}

// logUnusedPassword tells the operator if the cluster has another password than the configuration suggests.
func (p *nodeStart) logUnusedPassword() {
	user := p.engine().User("default")
	switch {
	case user == nil || p.password.IsAcceptedBy(user) || startup.HasDefaultUser(p.loading.fileUsers):
	case p.password.IsGiven:
		p.log.Warn("requirepass is not the password of the cluster, which stays in effect, because the value is " +
			"not new: correct the directive, or change the password with CONFIG SET requirepass")
	case user.On:
		p.log.Info("the node has no requirepass, and the password of the cluster stays in effect")
	}
}

// resetDefaultUser proposes to give the default user all permissions and this node's requirepass. It uses the log
// operation of ACL SETUSER, so that the reset also works during an upgrade.
func (p *nodeStart) resetDefaultUser() {
	p.writes.batch.enc.SetUser("default", nil, []string{"reset", "on", p.password.Rule(), "~*", "&*", "+@all"})
	p.whenApplied(func() {
		p.log.Warn("the user default was reset to all permissions and the requirepass of this node",
			"origin", "foxtail recover --reset-default-user")
		p.onUserReset()
		p.onUserReset = nil
	})
}

// keepRecord persists the record of this start's configuration, which the next start compares with its own. An
// unchanged record is not written.
func (p *nodeStart) keepRecord() {
	p.record.BeginHistory(p.node(), p.engine())
	if text := p.record.String(); text != p.saved {
		p.saved = text
		p.save(text)
	}
}
