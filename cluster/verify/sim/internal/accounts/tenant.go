package accounts

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/client"
)

// tenant is a client that logs in as the user that the administrator changes, with a recent password, and then uses
// keys that the user has had recently. It has one request under way at a time.
type tenant struct {
	talker
	x       *Administrator
	account *account // nil: the connection has not sent AUTH
	request Request
	push    *push // record of the current request if that is an RPUSH; otherwise nil
	replies int   // number of outstanding replies
}

func (c *tenant) next() {
	switch {
	case c.x.stopped:
	case len(c.x.accounts) == 0:
		c.dropped()
	case c.node() == 0:
		c.Connect(c.next)
	case c.account == nil:
		c.logIn()
	case c.rand.IntN(15) == 0 || c.account != c.x.accounts[len(c.x.accounts)-1] && c.rand.IntN(3) == 0:
		c.dropped()
	default:
		c.ask()
	}
}

// hurry makes an idle, logged-in client send its next request now. One time in three, that request is a new login on
// the same connection.
func (c *tenant) hurry() {
	if c.account != nil && c.replies == 0 {
		if c.rand.IntN(3) == 0 {
			c.account = nil
		}
		c.Then(0, c.next)
	}
}

// recent returns the index of a recent version of the client's user. Half of the time it picks the version that the
// client's node has applied, because a lagging node might wrongly accept that version. Otherwise it picks one of the
// last three versions.
func (c *tenant) recent() int {
	if _, state := c.Node(); state != nil && c.rand.IntN(2) == 0 {
		u := state.User(c.account.Name)
		for v := len(c.account.Versions) - 1; u != nil && v > 0; v-- {
			if u.Passwords[0] == engine.HashPassword([]byte(password(v))) {
				return v
			}
		}
	}
	return max(len(c.account.Versions)-pick(c.rand, 1, 1, 2, 3), 1)
}

func (c *tenant) logIn() {
	c.account = c.x.accounts[len(c.x.accounts)-1]
	c.request.Session = Session{Version: c.recent(), Sent: c.cluster.Now()}
	c.begin(Login, "", []string{"AUTH", c.account.Name, password(c.request.Session.Version)})
}

func (c *tenant) ask() {
	prefix := c.account.Versions[c.recent()].Prefix
	switch c.rand.IntN(11) {
	case 0, 1:
		c.begin("BLPOP", prefix, []string{"BLPOP", prefix + "jobs", "0.3"})
	case 2:
		c.begin("ACL", "", []string{"ACL", "DELUSER", "nobody"})
	case 3, 4, 5:
		c.begin("LLEN", prefix, []string{"LLEN", prefix + "list"})
	case 6:
		c.begin("LLEN", prefix, []string{"MULTI"}, []string{"LLEN", prefix + "list"}, []string{"EXEC"})
	default:
		c.write(prefix)
	}
}

// write sends an RPUSH, either alone, in a transaction, or in a script.
func (c *tenant) write(prefix string) {
	key := prefix + "list"
	element := fmt.Sprint("element", len(c.account.pushes))
	commands := [][]string{{"RPUSH", key, element}}
	switch c.rand.IntN(4) {
	case 0:
		commands = [][]string{{"MULTI"}, commands[0], {"EXEC"}}
	case 1:
		commands[0] = []string{"EVAL", "return redis.call('RPUSH', KEYS[1], ARGV[1])", "1", key, element}
	}
	a := c.account
	p := &push{Request: c.newRequest("RPUSH", prefix), element: element}
	a.pushes = append(a.pushes, p)
	c.begin("RPUSH", prefix, commands...)
	c.push = p
}

func (c *tenant) newRequest(command, prefix string) Request {
	return Request{Session: c.request.Session, Node: c.node(), Command: command, Prefix: prefix, Sent: c.cluster.Now(),
		Replied: Never, Allowed: true}
}

func (c *tenant) begin(command, prefix string, commands ...[]string) {
	c.request = c.newRequest(command, prefix)
	c.push = nil
	c.replies = len(commands)
	c.Then(giveUpAfter, c.dropped)
	c.Send(commands...)
}

// received handles a reply: it records whether the request was allowed, and schedules the next request.
func (c *tenant) received(v client.Value) {
	c.replies--
	r := c.request
	r.Replied = c.cluster.Now()
	r.Allowed = !isDenial(v)

	switch {
	case v.IsError() && r.Allowed: // the error says nothing about permissions
		if c.replies > 0 || r.Command == Login || c.rand.IntN(20) == 0 {
			c.dropped()
		} else { // an unconfirmed session stays, as in a pool, until its node serves again
			c.Then(c.within(300*time.Millisecond), c.next)
		}
		return
	case !r.Allowed:
		if c.push != nil {
			c.push.isRefused = true
		}
	case c.replies > 0:
		return
	case r.Command == "BLPOP" && len(v.Elems) == 2: // the element is the user version that preceded its push
		var err error
		if r.After, err = strconv.Atoi(v.Elems[1].Str); err != nil {
			c.cluster.Failf("node %d replies to BLPOP with %q, which nobody has pushed", c.node(), v.Elems[1].Str)
		}
	}

	if r.Command != Login || !r.Allowed {
		c.account.Requests = append(c.account.Requests, r)
	}
	isRejectedLogin := r.Command == Login && !r.Allowed
	if c.replies > 0 || isRejectedLogin {
		c.dropped()
		return
	}
	c.Then(c.within(300*time.Millisecond), c.next)
}

// isDenial reports whether a reply rejects a password or denies a permission.
func isDenial(v client.Value) bool {
	if !v.IsError() {
		return false
	}
	return strings.HasPrefix(v.Str, "WRONGPASS") || strings.Contains(v.Str, "NOPERM") ||
		strings.Contains(v.Str, "ACL failure")
}

// dropped closes the connection, and schedules a reconnect.
func (c *tenant) dropped() {
	c.HangUp()
	c.account = nil
	c.replies = 0
	c.Then(c.within(100*time.Millisecond), c.next)
}
