package resp

import (
	"path/filepath"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/acl"
	"github.com/laurocaetano/foxtail/resp/internal/startup"
)

// node describes this node for the proposal of its password. The node that bootstraps a cluster has the number 1.
func (p *nodeStart) node() startup.Node {
	status := p.replica.Status()
	return startup.Node{
		ID: status.NodeID, Password: p.password,
		IsAlone: len(p.topology.withAdmitted(status.data()).Members) <= 1 && len(p.topology.otherShards()) == 0,

		JoinedWithOtherCredentials: status.Number != 1 && p.cfg.Str("join-user")+p.cfg.Str("join-password") != "",
	}
}

// proposal returns the operation that would make this node's requirepass the cluster's password, and whether the node
// should propose it. Only nodes of the first shard do so, because that shard manages the users. As in Redis, a default
// user in aclfile overrides requirepass.
func (p *nodeStart) proposal(n startup.Node) (engine.PasswordProposal, bool) {
	proposal, ok := p.record.Propose(n, p.engine())
	return proposal, ok && p.topology.isHome() && !startup.HasDefaultUser(p.loading.fileUsers)
}

// proposePassword proposes a requested reset of the default user, or else this node's requirepass if necessary. It
// does nothing while the feature level is too low.
func (p *nodeStart) proposePassword() {
	if p.onUserReset != nil {
		p.resetDefaultUser()
		return
	}
	if p.engine().Level() < passwordLevel {
		return
	}

	n := p.node()
	proposal, ok := p.proposal(n)
	done := func() {
		p.record.BeginHistory(n, p.engine())
		p.record.KeepPassword(n, p.engine())
		p.isPasswordOpen = false
		p.isDelayingStart = false
		p.logUnusedPassword()
		p.keepRecord()
	}

	if !ok {
		// No proposal is needed, so this step of the startup is complete.
		done()
		return
	}

	p.log.Info("a change of users is requested", "origin", "requirepass at startup", "users", "default")
	p.writes.batch.enc.ProposePassword(proposal)
	p.whenApplied(done)
}

// warnOfUsersFile tells the operator if the aclfile has no effect, or if the aclfile overrides requirepass.
func (p *nodeStart) warnOfUsersFile() {
	path := p.authorizer.path()
	if path != "" && !p.file.HasUsers {
		p.log.Warn("aclfile has no users, so the start deletes none: restore the file, or delete users with "+
			"ACL DELUSER", "aclfile", path)
	}

	line, hasDefault := p.file.Lines[engine.UserLine+"default"]
	if !hasDefault || !p.password.IsGiven {
		return
	}
	if user, fault := engine.ParseACLUser(line, nil); fault == "" && !p.password.IsAcceptedBy(user) {
		p.log.Warn("requirepass is overridden by the user default in aclfile", "aclfile", path)
	}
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

// path returns the path of the configured aclfile, or "" if there is none. A relative path is resolved against the
// data directory.
func (a *authorizer) path() string {
	path := a.cfg.Str("aclfile")
	if path == "" || filepath.IsAbs(path) {
		return path
	}
	return filepath.Join(a.cfg.Str("dir"), path)
}

func (a *authorizer) readFile() (lines []string, err error) {
	return acl.ReadFileWarning(a.path(), a.knownRule, a.log.Warn)
}

// endLoading switches from the users of the local aclfile to the cluster's replicated users, once the node has loaded
// them. lines is the content of the file.
func (a *authorizer) endLoading(lines []string) {
	a.users.SetFile(nil)
	if a.files == nil {
		password := startup.NewPassword(a.cfg.Str("requirepass"), a.cfg.Given("requirepass"))
		a.files = &userFiles{password: password, lines: lines}
	}
}
