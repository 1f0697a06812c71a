package sim

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/laurocaetano/foxtail/cluster/node/sim/internal/accounts"
	respclient "github.com/laurocaetano/foxtail/resp/client"
)

// In some runs an administrator keeps changing a user: the password, the keys and the commands, and sometimes deletes
// the user and creates it again. Tenants log in as that user at any node (users_tenant.go). Each verdict on their
// requests must be that of a version of the user that was current while the request was under way (package accounts).

func init() {
	casts = append(casts, func(w *world) actor {
		if !w.sessions || w.source != nil || w.rng("users", 0).IntN(2) == 0 {
			return nil
		}
		x := &administrator{asyncClient: asyncClient{w: w, rand: w.rng("administrator", 0)}}
		x.of = x
		for i := range tenantsCount {
			c := &tenant{x: x, asyncClient: asyncClient{w: w, rand: w.rng("tenant", i)}}
			c.of = c
			x.tenants = append(x.tenants, c)
		}
		return x
	})
}

const (
	tenantsCount       = 5
	versionsPerAccount = 60
	// usersLevel is the feature level from which the log renews the verdicts on writes.
	usersLevel = 6
)

// account is a user with its history.
type account struct {
	accounts.Account
	// isJudged is false if the user was created below usersLevel, or if its changes may have been lost in a disaster.
	isJudged bool
	pushes   []*push
}

// push is a write of a tenant. If its element is in the list in the end, the write was allowed, whatever its reply was.
type push struct {
	accounts.Request
	element   string
	isRefused bool
}

// administrator has one change under way at a time. After a change of unknown outcome, it continues with a new user,
// because that change may take effect after any later one.
type administrator struct {
	asyncClient
	tenants  []*tenant
	accounts []*account
	replies  int // that are still to come
	stopped  bool
}

func (x *administrator) start() {
	x.dropped()
	for _, c := range x.tenants {
		c.dropped()
	}
}

func (x *administrator) end() {
	x.stopped = true
	for _, c := range x.tenants {
		c.dropped()
	}
	x.dropped()
}

// cut implements witness.
func (x *administrator) cut(uint32, uint64) {
	for _, a := range x.accounts {
		a.isJudged = false
	}
}

func (x *administrator) next() {
	switch {
	case x.stopped:
	case x.sock == nil:
		x.connect(x.next)
	case x.rand.IntN(20) == 0:
		x.dropped()
	default:
		x.change(x.account())
	}
}

// account returns the user to change next.
func (x *administrator) account() *account {
	isAtLevel := slices.ContainsFunc(x.w.procs, func(p *proc) bool {
		return p.node != nil && p.node.Level() >= usersLevel
	})
	if n := len(x.accounts); n > 0 {
		a := x.accounts[n-1]
		if a.last().Acknowledged != accounts.Never && len(a.Versions) < versionsPerAccount && a.isJudged == isAtLevel {
			return a
		}
	}
	a := &account{isJudged: isAtLevel}
	a.Name, a.Versions = fmt.Sprint("user", len(x.accounts)), []accounts.Version{{}}
	x.accounts = append(x.accounts, a)
	return a
}

func (a *account) last() *accounts.Version { return &a.Versions[len(a.Versions)-1] }

// change sends the next version of a user.
func (x *administrator) change(a *account) {
	v, n := *a.last(), len(a.Versions)
	v.Sent, v.Acknowledged = x.w.now, accounts.Never
	switch kind := x.rand.IntN(4); {
	case n == 1 || v.Exists && kind == 0:
		v.Prefix = fmt.Sprintf("{%d}%s:%d:", x.rand.IntN(tagsMax), a.Name, n)
	case v.Exists && kind == 1:
		v.Denied = pick(x.rand, "", "RPUSH", "LLEN", "BLPOP", "ACL")
	case v.Exists && kind == 2:
		v.Exists = false
	}
	if !a.last().Exists { // with the same permissions as before, so that only its identity differs
		v.Exists, v.Born = true, n
	}
	command := []string{"ACL", "DELUSER", a.Name}
	if v.Exists {
		command = []string{"ACL", "SETUSER", a.Name, "reset", "on", ">" + password(n), "~" + v.Prefix + "*", "+@all"}
		if v.Denied != "" {
			command = append(command, "-"+v.Denied)
		}
	}
	commands := [][]string{command}
	if a.last().Exists && x.rand.IntN(2) == 0 { // a job for the tenants that have blocked before the change
		commands = append(commands, []string{"RPUSH", a.last().Prefix + "jobs", fmt.Sprint(n)})
	}
	a.Versions, x.replies = append(a.Versions, v), len(commands)
	x.then(giveUpAfter, x.dropped)
	x.send(commands...)
}

func password(version int) string { return fmt.Sprint("password", version) }

// received implements talking. After a change, the tenants send requests at once, while their nodes may still be
// behind.
func (x *administrator) received(v respclient.Value) {
	a := x.accounts[len(x.accounts)-1]
	if v.IsError() {
		x.dropped()
		return
	}
	if a.last().Acknowledged == accounts.Never {
		a.last().Acknowledged = x.w.now
		x.w.trace.add(x.p.i, "user", "%s is %+v", a.Name, *a.last())
	}
	switch x.replies--; {
	case x.replies > 0:
	case !a.last().Exists && x.rand.IntN(3) > 0:
		x.change(a)
	default:
		for _, c := range x.tenants {
			c.hurry()
		}
		x.then(between(x.rand, 0, 200*time.Millisecond), x.next)
	}
}

// dropped implements talking.
func (x *administrator) dropped() {
	x.hangUp()
	x.then(between(x.rand, 0, 100*time.Millisecond), x.next)
}

func (x *administrator) check() {
	judged := 0
	for _, a := range x.accounts {
		if !a.isJudged {
			continue
		}
		for _, p := range a.pushes {
			if !x.isApplied(p) {
				continue
			}
			if p.isRefused {
				x.w.failf("%s was refused, and is applied: %+v", a.Name, *p)
			}
			a.Requests = append(a.Requests, p.Request)
		}
		if err := a.Check(); err != nil {
			x.w.failf("%v", err)
		}
		judged += len(a.Requests)
	}
	x.w.trace.add(0, "users", "%d users, %d verdicts", len(x.accounts), judged)
	x.w.stats.Verdicts = judged
}

func (x *administrator) isApplied(p *push) bool {
	return slices.ContainsFunc(x.w.procs, func(at *proc) bool {
		if !at.used || at.core == nil {
			return false
		}
		list := view(at.core.State(), "LRANGE", p.Prefix+"list", "0", "-1")
		return slices.Contains(strings.Fields(list), p.element)
	})
}
