package engine

import (
	"slices"

	"github.com/laurocaetano/foxtail/engine/internal/core"
	"github.com/laurocaetano/foxtail/engine/internal/rights"
)

// ACLMerge combines an edited definition of a user with the revocations that the user has had meanwhile.
type ACLMerge struct{ selectors rights.Merge }

// NewACLMerge returns an ACLMerge for all commands that rules can name. Each command must precede its subcommands.
func NewACLMerge(commands []*Command) ACLMerge {
	m := rights.Merge{Databases: PartsFrom}
	for _, cmd := range commands {
		m.Commands = append(m.Commands, rights.Command{
			Name: cmd.Name, Categories: uint64(cmd.Categories()), HasSubcommands: cmd.Sub != nil,
			HasKeys: len(cmd.Keys) > 0, IsPubSub: cmd.Categories()&core.CategoryNamed("pubsub") != 0,
		})
	}
	return ACLMerge{m}
}

// KeepRevocations returns the user wanted, without the permissions that were lost between was and now. Nobody can tell
// whether the edit or the revocation came first, so both take effect. The passwords of was are not used.
//
// A definition with only new passwords enables a disabled user, and creates a deleted one, which is the usual repair
// after a leak. now is nil for a deleted user, and the result is nil if that user stays deleted.
//
// REQUIRES: wanted has no password that a command has revoked.
func (m ACLMerge) KeepRevocations(was, wanted, now *ACLUser) *ACLUser {
	if now == nil {
		if len(wanted.Passwords) == 0 {
			return nil
		}
		return wanted
	}

	user := *wanted
	isOld := func(hash string) bool { return slices.Contains(now.Passwords, hash) }
	if was.On && !now.On && (len(wanted.Passwords) == 0 || slices.ContainsFunc(wanted.Passwords, isOld)) {
		user.On = false
	}
	if was.NoPass && wanted.NoPass && !now.NoPass {
		user.NoPass, user.Passwords = false, now.Passwords
	}
	user.Selectors = m.selectors.KeepRevocations(was.Selectors, wanted.Selectors, now.Selectors)
	return &user
}

// Restrict returns the user now, without the permissions and passwords that limit lacks. The result grants nothing new.
// The user keeps its passwords if limit has none of them, because the application would otherwise be locked out.
func (m ACLMerge) Restrict(now, limit *ACLUser) *ACLUser {
	user := *now
	user.On = now.On && limit.On
	isAbsent := func(hash string) bool { return !slices.Contains(limit.Passwords, hash) }
	if common := slices.DeleteFunc(slices.Clone(now.Passwords), isAbsent); len(common) > 0 {
		user.Passwords = common
	} else if now.NoPass && !limit.NoPass {
		user.NoPass, user.Passwords = false, limit.Passwords
	}
	user.Selectors = m.selectors.KeepRevocations(limit.Selectors, limit.Selectors, now.Selectors)
	return &user
}
