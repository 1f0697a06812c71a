package core

import "math"

// Identity names the user on whose behalf a request runs. A user that is deleted and created again is another user,
// and has another Identity. An Identity is valid on every node and shard of a cluster.
type Identity struct {
	User string
	// Born distinguishes the user from a deleted user of the same name. The value is the revision number of the first
	// shard's user list at the user's creation. Born is 0 for the user "default", which is never deleted, and for
	// users that were created below feature level 6.
	Born uint64
}

// Identity returns the identity of the user. Changes of the user's passwords and rules leave the identity unchanged.
func (u *ACLUser) Identity() Identity { return Identity{User: u.Name, Born: u.createdRevision} }

// Permit is a snapshot of one user's permissions, taken at one revision of the ACL users. A Permit is immutable, so
// it is safe for concurrent use. A nil Permit stands for the node itself, which has every permission.
type Permit struct {
	Identity
	// Revision is the value of Engine.UsersChanged for which the permit holds.
	Revision uint64
	// Limits holds the ACL rules against which requests are checked. It is nil if the user has no restrictions.
	Limits *ACLUser
	// Deleted reports that the user does not exist any more. Check then allows only commands that need no login.
	Deleted bool

	// The following fields are set only in permits that Gate.Permit has created.
	user *ACLUser
	note []byte // note is the permit's encoding in a batch.
}

// noRevision is a Permit.Revision that matches no revision of the ACL users, and so forces Apply to check the
// permissions again.
const noRevision = math.MaxUint64

// NewPermit returns the permit of a user that is not in the log, such as a user from a node's ACL file. Its revision
// never matches, so Apply checks each of its writes against the replicated users.
func NewPermit(u *ACLUser) *Permit {
	p := &Permit{Identity: u.Identity(), Revision: noRevision}
	if !u.Everything() {
		p.Limits = u
	}
	return p
}

// Outdated returns a copy of the permit whose revision never matches, so that Apply checks the permissions again. Use
// it for a write that an earlier permit of the same user may have admitted.
func (p *Permit) Outdated() *Permit {
	if p == nil {
		return nil
	}
	old := *p
	old.Revision, old.note = noRevision, nil
	return &old
}

// Refusal says why a user may not make a request. The zero value means that the request is allowed.
type Refusal struct {
	Denial Denial
	Object string // the command, database, key or channel that the user lacks
	Err    Error  // the reply to the request
}

// Check tests whether the user's ACL rules allow a command, and returns the zero Refusal if so. All requests go
// through Check. db is the selected database, or AnyDB inside MULTI. If the command wraps another command, as ONCE
// does, both are checked.
func (p *Permit) Check(db int, cmd *Command, args [][]byte) Refusal {
	if p == nil || p.Limits == nil {
		return Refusal{}
	}
	return p.checkAtLevel(Level, db, cmd, args)
}

// checkAtLevel checks a request against the permit, using the ACL rules of the given feature level. REQUIRES: p.Limits
// != nil.
func (p *Permit) checkAtLevel(level, db int, cmd *Command, args [][]byte) Refusal {
	var inner [][]byte
	switch {
	case cmd.Has(Relays):
		// The request carries a search command from shard to shard, and is checked only at the first shard. Later
		// shards complete a command that has already taken effect, so a refusal would report an applied write as
		// failed.
		if carried, isFirst := Relayed(args); isFirst {
			return p.checkWrapped(level, db, carried)
		}
		return Refusal{}
	case cmd.Has(Wraps) && len(args) > 3:
		// The request is ONCE session number command.... The wrapper and the inner command are checked separately.
		args, inner = args[:3], args[3:]
	}
	if denial, object := p.Limits.checkAtLevel(level, db, cmd, args); denial != Allowed {
		return Refusal{denial, object, denial.Reply(p.User, cmd, object)}
	}
	if inner == nil {
		return Refusal{}
	}
	return p.checkWrapped(level, db, inner)
}

// checkWrapped checks the permissions for a command that is wrapped in ONCE or relayed between shards. An unknown
// command or a second wrapper cannot run, and is allowed here so that the client gets that error instead.
func (p *Permit) checkWrapped(level, db int, args [][]byte) Refusal {
	if len(args) == 0 {
		return Refusal{}
	}
	cmd, fault := resolveAtLevel(level, args)
	if fault != "" || cmd.Has(Wraps|Relays) {
		return Refusal{}
	}
	return p.checkAtLevel(level, db, cmd, args)
}
