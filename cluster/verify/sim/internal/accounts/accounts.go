// Package accounts changes an ACL user in a simulated cluster, sends requests as that user, and checks that each
// request is correctly allowed or denied.
//
// The checker treats the user as data: a register that one administrator writes, and that every login and request reads
// at some moment between its start and its reply. So a request that is sent after a change was acknowledged must be
// judged by that change, or by a later one.
package accounts

import (
	"fmt"
	"math"
	"slices"
	"time"
)

// Never is the time of a reply that has not come.
const Never = time.Duration(math.MaxInt64)

// Login is the value of Request.Command for a login attempt. Only refused logins are recorded in the history.
const Login = "AUTH"

// Version is the state of a user after one change.
type Version struct {
	Sent, Acknowledged time.Duration

	Exists bool
	Born   int    // the index of the version that created the user
	Prefix string // prefix of the keys that the user may access
	Denied string // the only command that the user may not run; "": there is none
}

// Session records one login. Each version of a user has a unique password, so the password identifies the version that
// the client logged in to.
type Session struct {
	Version int // index of the user version whose password the client presented
	Sent    time.Duration
}

// Request records a command that a session sent, and whether the cluster allowed the command.
type Request struct {
	Session       Session
	Node          int
	Command       string
	Prefix        string // prefix of the command's key; empty if the command has no key
	Sent, Replied time.Duration
	Allowed       bool
	// After is the index of a user version that is known to have taken effect before the request did, or 0 if none is
	// known. It counts only if the change to that version was acknowledged.
	After int
}

// Account is the history of one user.
type Account struct {
	Name string
	// Versions are in the order in which they took effect. The first is the state before the user was created.
	// REQUIRES: only the last version may lack an acknowledgement.
	Versions []Version
	Requests []Request
}

// Check returns an error for the first request that was allowed or denied contrary to every version of the user that
// may have been current during the request.
func (a *Account) Check() error {
	for _, r := range a.Requests {
		first, last := a.current(r.Sent, r.Replied)
		// The version r.After is known to have preceded the request, which rules out the older versions.
		if a.Versions[r.After].Acknowledged != Never {
			first = max(first, r.After)
		}

		if r.Allowed && !a.hasLoggedIn(r) {
			return fmt.Errorf("%s has a session by a revoked password: %+v", a.Name, r)
		}
		if r.Command == Login {
			v := r.Session.Version
			isOnlyCurrent := first == v && last == v
			if !r.Allowed && a.Versions[v].Exists && isOnlyCurrent {
				return fmt.Errorf("%s cannot log in with its password: %+v", a.Name, r)
			}
			continue
		}

		agrees := func(v Version) bool { return a.allows(v, r) == r.Allowed }
		if !slices.ContainsFunc(a.Versions[first:last+1], agrees) {
			return fmt.Errorf("%s is judged by outdated users: %+v, but the user had the versions %d to %d, from %+v",
				a.Name, r, first, last, a.Versions[first])
		}
	}
	return nil
}

// hasLoggedIn reports whether the password of a request's session was valid at some moment between the login and the
// reply to the request. The reply to the login itself sets no earlier bound, because a node that cannot read accepts a
// login unconfirmed, and judges it again before it serves the first request.
func (a *Account) hasLoggedIn(r Request) bool {
	first, last := a.current(r.Session.Sent, r.Replied)
	return first <= r.Session.Version && r.Session.Version <= last && a.Versions[r.Session.Version].Exists
}

// current returns the range of the versions that may have been current at some moment of a period.
func (a *Account) current(from, until time.Duration) (first, last int) {
	for i, v := range a.Versions {
		if v.Acknowledged < from {
			first = i
		}
		if v.Sent <= until {
			last = i
		}
	}
	return first, last
}

// allows reports whether a version allows a request. A session survives a change of the password, but does not survive
// the deletion of its user.
func (a *Account) allows(v Version, r Request) bool {
	isSameUser := v.Exists && v.Born == a.Versions[r.Session.Version].Born
	allowsKey := r.Prefix == "" || r.Prefix == v.Prefix
	return isSameUser && v.Denied != r.Command && allowsKey
}
