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
	// usersLevel is the first feature level at which the permissions of a write are checked again when it is applied.
	usersLevel = 6
)

// account is a user with its history.
type account struct {
	Account
	isOld     bool // the user was created below usersLevel
	isDoubted bool // changes of the user may have been lost in a disaster
	pushes    []*push
}

// push records an RPUSH that a client sent as the tested user. If the element is in the list at the end of the run,
// the write counts as allowed, regardless of its reply.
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
	replies  int // number of outstanding replies
	stopped  bool
}

// NewAdministrator returns an administrator, together with the clients (tenants) that log in as its user. Their keys
// have hash tags in the range [0, tags).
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

// Start connects the administrator and all its clients.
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
	a.Name = fmt.Sprint("user", len(x.accounts))
	a.Versions = []Version{{}}
	x.accounts = append(x.accounts, a)
	return a
}

func (a *account) last() *Version { return &a.Versions[len(a.Versions)-1] }

// change sends the next version of a user.
func (x *Administrator) change(a *account) {
	v := *a.last()
	n := len(a.Versions)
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
	if a.last().Exists && x.rand.IntN(2) == 0 { // wakes BLPOP calls that blocked before the change
		commands = append(commands, []string{"RPUSH", a.last().Prefix + "jobs", fmt.Sprint(n)})
	}

	a.Versions = append(a.Versions, v)
	x.replies = len(commands)
	x.Then(giveUpAfter, x.dropped)
	x.Send(commands...)
}

func password(version int) string { return fmt.Sprint("password", version) }

// received handles a reply to the administrator. Once a change is acknowledged, it makes the other clients send
// requests at once, while their nodes may not have applied the change yet.
func (x *Administrator) received(v client.Value) {
	a := x.accounts[len(x.accounts)-1]
	if v.IsError() {
		x.dropped()
		return
	}
	if a.last().Acknowledged == Never {
		a.last().Acknowledged = x.cluster.Now()
	}
	x.replies--
	switch {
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

// dropped closes the connection, and schedules a reconnect.
func (x *Administrator) dropped() {
	x.HangUp()
	x.Then(x.within(100*time.Millisecond), x.next)
}

// Check fails the run if a request was wrongly allowed or denied. It returns the number of checked requests.
func (x *Administrator) Check() (judged int) {
	for _, a := range x.accounts {
		if a.isDoubted {
			continue
		}
		// A push whose element is in the list was allowed, even if its client got no reply.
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
