package accounts

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/laurocaetano/foxtail/resp/client"
)

const (
	tenantsCount       = 5
	versionsPerAccount = 60
	// usersLevel is the feature level from which the log renews the verdicts on writes.
	usersLevel = 6
)

// account is a user with its history.
type account struct {
	Account
	isOld     bool // the user was created below usersLevel
	isDoubted bool // changes of the user may have been lost in a disaster
	pushes    []*push
}

// push is a write of a tenant. If its element is in the list in the end, the write was allowed, whatever its reply was.
type push struct {
	Request
	element   string
	isRefused bool
}

// Administrator keeps changing a user: the password, the keys and the commands. At times it deletes the user, and
// creates the user again. One change is under way at a time. After a change of unknown outcome, the administrator
// continues with a new user, because that change may take effect after any later one.
type Administrator struct {
	talker
	tags     int // the number of hash tags among which the keys choose
	tenants  []*tenant
	accounts []*account
	replies  int // that are still to come
	stopped  bool
}

// NewAdministrator returns an administrator with its tenants. Their keys have hash tags from 0 to below tags.
func NewAdministrator(cluster Cluster, tags int) *Administrator {
	x := &Administrator{talker: talker{cluster: cluster}, tags: tags}
	x.Conn, x.rand = cluster.NewConn(0, x.received, x.dropped)
	for i := range tenantsCount {
		c := &tenant{x: x, talker: talker{cluster: cluster}}
		c.Conn, c.rand = cluster.NewConn(1+i, c.received, c.dropped)
		x.tenants = append(x.tenants, c)
	}
	return x
}

// Start has all clients connect.
func (x *Administrator) Start() { x.dropAll() }

// Stop closes all connections for good.
func (x *Administrator) Stop() {
	x.stopped = true
	x.dropAll()
}

func (x *Administrator) dropAll() {
	x.dropped()
	for _, c := range x.tenants {
		c.dropped()
	}
}

// DoubtChanges exempts the users so far from the check, because the cluster has lost entries in a disaster.
func (x *Administrator) DoubtChanges() {
	for _, a := range x.accounts {
		a.isDoubted = true
	}
}

func (x *Administrator) next() {
	switch {
	case x.stopped:
	case x.node() == 0:
		x.Connect(x.next)
	case x.rand.IntN(20) == 0:
		x.dropped()
	default:
		x.change(x.account())
	}
}

// account returns the user to change next.
func (x *Administrator) account() *account {
	isOld := x.cluster.Level() < usersLevel
	if n := len(x.accounts); n > 0 {
		a := x.accounts[n-1]
		isUsable := a.last().Acknowledged != Never && !a.isDoubted
		if isUsable && len(a.Versions) < versionsPerAccount && a.isOld == isOld {
			return a
		}
	}
	a := &account{isOld: isOld}
	a.Name, a.Versions = fmt.Sprint("user", len(x.accounts)), []Version{{}}
	x.accounts = append(x.accounts, a)
	return a
}

func (a *account) last() *Version { return &a.Versions[len(a.Versions)-1] }

// change sends the next version of a user.
func (x *Administrator) change(a *account) {
	v, n := *a.last(), len(a.Versions)
	v.Sent, v.Acknowledged = x.cluster.Now(), Never
	switch kind := x.rand.IntN(4); {
	case n == 1 || v.Exists && kind == 0:
		v.Prefix = fmt.Sprintf("{%d}%s:%d:", x.rand.IntN(x.tags), a.Name, n)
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
	x.Then(giveUpAfter, x.dropped)
	x.Send(commands...)
}

func password(version int) string { return fmt.Sprint("password", version) }

// received takes a reply. After a change, the tenants send requests at once, while their nodes may still be
// behind.
func (x *Administrator) received(v client.Value) {
	a := x.accounts[len(x.accounts)-1]
	if v.IsError() {
		x.dropped()
		return
	}
	if a.last().Acknowledged == Never {
		a.last().Acknowledged = x.cluster.Now()
	}
	switch x.replies--; {
	case x.replies > 0:
	case !a.last().Exists && x.rand.IntN(3) > 0:
		x.change(a)
	default:
		for _, c := range x.tenants {
			c.hurry()
		}
		x.Then(x.within(200*time.Millisecond), x.next)
	}
}

// dropped closes the connection, and has the client connect again.
func (x *Administrator) dropped() {
	x.HangUp()
	x.Then(x.within(100*time.Millisecond), x.next)
}

// Check fails the run if a verdict was wrong, and returns the number of verdicts that it has checked.
func (x *Administrator) Check() (judged int) {
	for _, a := range x.accounts {
		if a.isDoubted {
			continue
		}
		for _, p := range a.pushes {
			if !slices.Contains(strings.Fields(x.cluster.List(p.Prefix+"list")), p.element) {
				continue
			}
			if p.isRefused {
				x.cluster.Failf("%s was refused, and is applied: %+v", a.Name, *p)
			}
			a.Requests = append(a.Requests, p.Request)
		}
		if a.isOld { // older levels may allow too much, but an upgrade must refuse nothing that the user may do
			a.Requests = slices.DeleteFunc(a.Requests, func(r Request) bool { return r.Allowed })
		}
		if err := a.Check(); err != nil {
			x.cluster.Failf("%v", err)
		}
		judged += len(a.Requests)
	}
	return judged
}
