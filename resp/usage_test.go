package resp

import (
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/nodestatus"
	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/health"
)

// usageOf returns the node's figures of a user, which are zero if the node has none.
func (h *harness) usageOf(user string) nodestatus.UserUsage {
	return h.srv.accounts.usage().ByName()[user]
}

// stubPageSocket is the socket of a session that serves the console or the metrics.
type stubPageSocket struct{ *stubSocket }

func (stubPageSocket) ServesPage() {}

func (h *harness) dialPage() *testConn {
	sock := newSocket()
	c := h.srv.Accept(stubPageSocket{sock}, Standalone)
	c.ServePage()
	return &testConn{Conn: c, h: h, sock: sock}
}

func TestTrafficCountsForTheUserThatCausedIt(t *testing.T) {
	h := newHarness(t)
	admin := h.dial()
	admin.expect("+OK\r\n", "ACL", "SETUSER", "app", "on", ">p", "~*", "+@all")
	before := h.usageOf("default")

	const (
		ping  = "*1\r\n$4\r\nPING\r\n"
		login = "*3\r\n$4\r\nAUTH\r\n$3\r\napp\r\n$1\r\np\r\n"
	)
	c := h.dial()
	c.sock.in = []byte(ping + login + ping + ping)
	h.runUntilIdle(c)
	if got := h.usageOf("app"); got.Connections != 1 || got.Commands != 3 ||
		got.BytesIn != int64(len(login+ping+ping)) {
		t.Errorf("after a pipeline with a login, app has %v", got)
	}
	if got := h.usageOf("default"); got.Connections != 1 || got.Commands != before.Commands+1 {
		t.Errorf("default had %v, and has %v", before, got)
	}

	// No report lies between these requests and the end of their login.
	sent := h.usageOf("app").BytesOut
	c.do("PING")
	c.do("RESET")
	closed := h.dial()
	closed.do("AUTH", "app", "p")
	closed.do("QUIT")
	closed.Closed()
	if got := h.usageOf("app"); got.Connections != 0 || got.Commands != 6 ||
		got.BytesOut != sent+int64(len("+PONG\r\n+OK\r\n+OK\r\n")) {
		t.Errorf("after RESET and QUIT, app has %v", got)
	}
}

func TestEachHTTPRequestCountsForItsOwnUser(t *testing.T) {
	h := newHarness(t)
	h.dial().do("ACL", "SETUSER", "app", "on", ">p", "~*", "+@all")
	login := "Authorization: Basic " + base64.StdEncoding.EncodeToString([]byte("app:p"))
	web := h.dialHTTP()
	web.expect("200 ...", "POST /", `["INCR","n"]`, login)
	web.expect("200 ...", "POST /", `["INCR","n"]`, login)
	web.expect("200 ...", "POST /", `["INCR","n"]`)
	if got := h.usageOf("app"); got.Commands != 2 || got.Connections != 0 || got.Passwords[0].LastLoginMs == 0 {
		t.Errorf("got %v", got)
	}
}

func TestForwardedCommandsCountOnlyAtTheNodeOfTheClient(t *testing.T) {
	s := newShardPair(t)
	c := s.local.dial()
	s.expect(c, "+OK\r\n+OK\r\n", "SELECT 3", "SET k 1")
	s.expect(c, "+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n:2\r\n:3\r\n", "MULTI", "INCR k", "INCR k", "EXEC")
	if local, remote := s.local.usageOf("default"), s.remote.usageOf("default"); local.Commands != 6 ||
		remote.Commands != 0 || remote.Connections != 0 {
		t.Errorf("the client's node has %v, and the other shard has %v", local, remote)
	}
}

func TestPasswordsAreReportedByTheirPresentPosition(t *testing.T) {
	h := newHarness(t)
	admin := h.dial()
	admin.do("ACL", "SETUSER", "app", "on", ">old", ">new", ">page", ">unused", "+@all")
	expect := func(connections int64, want ...nodestatus.PasswordUsage) {
		t.Helper()
		if got := h.usageOf("app"); got.Connections != connections || !reflect.DeepEqual(got.Passwords, want) {
			t.Errorf("got %v, want %d connections and %v", got, connections, want)
		}
	}

	held := nodestatus.PasswordUsage{Connections: 1, LastLoginMs: h.now.UnixMs}
	h.dial().do("AUTH", "app", "old")
	h.now.UnixMs += 5000
	page := nodestatus.PasswordUsage{LastLoginMs: h.now.UnixMs}
	h.dialPage().do("AUTH", "app", "page")
	c := h.dial()
	c.do("AUTH", "app:new")
	h.now.UnixMs += 7000
	h.turn(c)
	c.Closed()
	left := nodestatus.PasswordUsage{LastLoginMs: page.LastLoginMs, LastLogoutMs: h.now.UnixMs}
	h.dial().do("AUTH", "app", "wrong")
	expect(1, held, left, page, nodestatus.PasswordUsage{})

	admin.do("ACL", "SETUSER", "app", "<old", "<page", "<unused")
	expect(1, left)
	admin.do("ACL", "SETUSER", "app", ">page", ">old")
	expect(1, left, nodestatus.PasswordUsage{}, held)

	if status := admin.do("RAFT", "STATUS", "USAGE"); strings.Contains(status, engine.HashPassword([]byte("old"))[:8]) {
		t.Errorf("the status has a part of a hash: %q", status)
	}
}

func TestFiguresOfDeletedUsersAreDropped(t *testing.T) {
	h := newHarness(t)
	admin := h.dial()
	for i := range 2 * userLabelsMax {
		name := fmt.Sprint("user", i)
		admin.do("ACL", "SETUSER", name, "on", ">p", "+@all")
		h.dial().expect("+OK\r\n", "AUTH", name, "p")
		admin.do("ACL", "DELUSER", name)
	}
	admin.do("PING")
	if l := &h.srv.accounts; len(l.byName) != 1 || len(l.labelled) != 1 || l.others.connections != 0 {
		t.Errorf("%d accounts and %d labels are left", len(l.byName), len(l.labelled))
	}

	admin.do("ACL", "SETUSER", "app", "on", ">p", "+@all")
	h.dial().expect("+OK\r\n", "AUTH", "app", "p")
	(&shardPair{t: t}).apply(h, func(b *engine.BatchWriter) {
		b.DelUsers([]string{"app"})
		b.SetUser("app", nil, []string{"on", hashRule("p")})
	})
	admin.do("PING")
	if got := h.usageOf("app"); got.Commands != 0 {
		t.Errorf("a new user has inherited %v", got)
	}
}

func TestMetricsNameABoundedNumberOfUsers(t *testing.T) {
	h := newHarness(t)
	admin := h.dial()
	for i := range userLabelsMax + 4 {
		admin.do("ACL", "SETUSER", fmt.Sprint("user", i), "on", ">p", "+@all")
		h.dial().do("AUTH", fmt.Sprint("user", i), "p")
	}
	admin.do("ACL", "DELUSER", fmt.Sprint("user", userLabelsMax))

	// The user default has the first label. The deleted user's command stays in the sum.
	info := h.dialPage().do("INFO", "all")
	others := "usage_of_" + hex.EncodeToString([]byte(otherUsersLabel)) + ":connections=4,commands=5,"
	if n := strings.Count(info, "usage_of_"); n != userLabelsMax+1 || !strings.Contains(info, others) {
		t.Errorf("got %d users, want %d and %s in %q", n, userLabelsMax+1, others, info)
	}
}

func TestFiguresOfUsersNeedThePermissionForTheStatus(t *testing.T) {
	h := newHarness(t)
	admin := h.dial()
	admin.do("ACL", "SETUSER", "app", "on", ">p", "+@all", "-@admin", "-@dangerous", "+info")
	c, page := h.dial(), h.dialPage()
	c.do("AUTH", "app", "p")
	page.do("AUTH", "app", "p")

	for _, reply := range []string{
		c.do("RAFT", "STATUS", "USAGE"), c.do("INFO", "everything"), page.do("INFO", "all"), page.do("INFO", "users"),
		admin.do("RAFT", "STATUS"),
	} {
		if strings.Contains(reply, "usage_of") {
			t.Errorf("got %q", reply)
		}
	}

	admin.do("ACL", "SETUSER", "app", "+raft|status")
	if got := page.do("INFO", "all"); !strings.Contains(got, "usage_of") {
		t.Errorf("with the permission, the page gets %q", got)
	}
}

func TestUsageOfAllNodesReachesOnlyAValidLogin(t *testing.T) {
	l := newLinkedNodes(t, 2)
	l.setMembers(2, false)
	late, current := l.nodes[0], l.nodes[1]
	log := &shardPair{t: t}
	for _, h := range l.nodes {
		log.apply(h, setAppUser("on", hashRule("kept"), "+@all"))
	}
	l.deliver()
	current.dial().expect("+OK\r\n", "AUTH", "app", "kept")
	late.rep.completesAtOnce, late.withholdsProofs = false, true
	late.setCutOff(true)
	l.deliver()

	for rule, wantUncounted := range map[string]int{"on": 0, "off": 1} {
		log.apply(current, setAppUser(rule))
		c := late.dial()
		c.expect("+OK\r\n", "AUTH", "app", "kept")
		if got := health.UsageOf(l.status(c, "USAGE")); len(got.Uncounted) != wantUncounted {
			t.Errorf("with a user that is %s: got %+v", rule, got)
		}
	}
}

func TestNodeThatNumbersThePasswordsDifferentlyIsNotCounted(t *testing.T) {
	l := newLinkedNodes(t, 2)
	l.setMembers(2, false)
	current, late := l.nodes[0], l.nodes[1]
	log := &shardPair{t: t}
	for _, h := range l.nodes {
		log.apply(h, setAppUser("on", hashRule("first"), hashRule("second"), "+@all"))
	}
	l.deliver()
	late.dial().expect("+OK\r\n", "AUTH", "app", "second")
	admin := current.dial()

	rotate := setAppUser("resetpass", hashRule("second"), hashRule("third"))
	log.apply(current, rotate)
	if got := health.UsageOf(l.status(admin, "USAGE")); len(got.Uncounted) != 1 || got.Users[0].Name == "app" {
		t.Errorf("before the second node has applied the change: got %+v", got)
	}

	log.apply(late, rotate)
	nodes := l.status(admin, "USAGE")
	if got := health.UsageOf(nodes); len(got.Uncounted) != 0 || got.Users[0].Passwords[0].Connections != 1 {
		t.Errorf("after the second node has applied the change: got %+v", got)
	}
	if text := fmt.Sprint(nodes); strings.Contains(text, late.srv.accounts.passwordsDigest()) {
		t.Errorf("a client gets the digest: %s", text)
	}
}

func TestNodeWithManyUsersGetsMoreTimeForItsUsage(t *testing.T) {
	l := newLinkedNodes(t, 2)
	l.setMembers(2, false)
	c := l.nodes[0].dial()
	c.expectPending("RAFT", "STATUS", "USAGE")
	l.nodes[0].now.Mono += 2 * peerReplyTimeout
	l.nodes[0].turn(c)
	l.deliver()
	if got := c.takeOutput(); strings.Count(got, "usage_users") != 2 {
		t.Errorf("got %q", got)
	}
}

func TestClientInfoHasTheTotalsOfItsConnection(t *testing.T) {
	c := newHarness(t).dial()
	c.do("PING")
	if got := c.do("CLIENT", "INFO"); !strings.Contains(got, " tot-net-in=40 tot-net-out=7 tot-cmds=2\n") {
		t.Errorf("got %q", got)
	}
}
