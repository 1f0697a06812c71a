package resp

import (
	"encoding/base64"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/engine"
)

// When an entry is applied, the user's permissions are checked again, but the password is not. A session whose login
// the quorum has not confirmed must therefore propose nothing, even in a CONFIG SET that also has node-local
// directives.
func TestUnconfirmedSessionCannotMixSharedAndLocalDirectives(t *testing.T) {
	n := newCutOffNode(t)
	c := n.client(Standalone)
	c.expect("+OK\r\n", "AUTH", "app", "old")
	for _, line := range []string{
		"CONFIG SET loglevel debug requirepass mine",
		"CONFIG SET loglevel debug maxmemory 1",
	} {
		if got := n.doWithFailingReads(c, line); !strings.HasPrefix(got, "-MASTERDOWN") {
			t.Errorf("%s: got %q", line, got)
		}
	}
	if len(n.rep.proposed) > 0 || n.srv.writes.batch.Len() > 0 ||
		n.srv.authorizer.users.CanLogin("default", []byte("mine")) {
		t.Error("an unconfirmed session has proposed an operation")
	}
}

func TestNewPasswordEndsPasswordlessReplicationStream(t *testing.T) {
	n := newServingNode(t, "--close-clients-when-unavailable", "no")
	n.rep.status.Level = engine.Level
	n.srv.background = func(_, _ func()) {} // The full synchronization never finishes.
	n.cutOff()
	n.advance(3 * time.Second)
	replica, idle := n.client(Standalone), n.client(Standalone)
	got := n.doWithFailingReads(replica, "SYNC")
	if !replica.isReplica() {
		t.Fatalf("a client on the node's machine cannot start a stream: %q", got)
	}
	setPassword := func(b *engine.BatchWriter) { b.SetUser("default", nil, []string{hashRule("p")}) }
	(&shardPair{t: t}).apply(n.harness, setPassword)
	n.rep.isResponsive, n.rep.progress.HearsLeader = true, true
	n.advance(2 * time.Second)
	if !replica.sock.closed || idle.sock.closed {
		t.Errorf("the stream is closed: %v; the idle connection is closed: %v", replica.sock.closed, idle.sock.closed)
	}
}

// HTTP requests on one connection can have different credentials. The other shard must check the password of each
// request, and must not reuse the session that it confirmed for an earlier one.
func TestEachUnconfirmedHTTPRequestLogsInAtTheOtherShard(t *testing.T) {
	s := newShardPair(t)
	s.setPlacement(0, 2)
	for _, h := range []*harness{s.local, s.remote} {
		s.apply(h, setAppUser("on", hashRule("old"), hashRule("kept"), "~*", "+@all"))
	}
	s.runTurns()
	web := s.local.dialHTTP()
	expect := func(password, want string) {
		t.Helper()
		login := "Authorization: Basic " + base64.StdEncoding.EncodeToString([]byte("app:"+password))
		web.sock.in = append(web.sock.in, webRequest("POST /", `["INCR","n"]`, login)...)
		for range 3 {
			web.turn()
			s.runTurns()
		}
		if got := web.response("POST"); !strings.HasPrefix(got, want) {
			t.Errorf("with the password %q: got %s, want %s", password, got, want)
		}
	}
	expect("old", "200")
	s.local.rep.completesAtOnce, s.local.withholdsProofs = false, true
	s.local.setCutOff(true)
	s.apply(s.remote, setAppUser("resetpass", hashRule("kept")))
	s.runTurns()
	expect("old", "401")
	expect("kept", "200")
	expect("old", "401")
	s.local.rep.completesAtOnce, s.local.withholdsProofs = true, false
	s.local.setCutOff(false)
	s.runTurns()
	expect("kept", "200")
}

// A lagging node accepts a revoked password, but can still query the other nodes. Those nodes know that the password
// was revoked, and must check the credentials themselves.
func TestPeersAuthorizeQueriesOfUnconfirmedSession(t *testing.T) {
	l := newLinkedNodes(t, 2)
	late := l.nodes[0]
	current := l.nodes[1]
	log := &shardPair{t: t}
	for _, h := range l.nodes {
		log.apply(h, setAppUser("on", hashRule("old"), hashRule("kept"), "+@all"))
	}
	l.deliver()
	earlier, other := late.dial(), current.dial()
	earlier.expect("+OK\r\n", "AUTH", "app", "old")
	other.expect("+OK\r\n", "CLIENT", "SETNAME", "elsewhere")
	log.apply(current, setAppUser("resetpass", hashRule("kept"), "-client|kill"))
	late.rep.completesAtOnce, late.withholdsProofs = false, true
	late.setCutOff(true)
	l.deliver()
	revoked, kept := late.dial(), late.dial()
	revoked.expect("+OK\r\n", "AUTH", "app", "old")
	kept.expect("+OK\r\n", "AUTH", "app", "kept")
	for c, want := range map[*testConn]bool{revoked: false, kept: true, earlier: true} {
		if got := l.ask(c, "CLIENT", "LIST"); strings.Contains(got, "elsewhere") != want {
			t.Errorf("the other node's client must be listed: %v, but got %q", want, got)
		}
		l.expect(c, ":0\r\n", "CLIENT", "KILL", "NAME", "elsewhere")
	}
	l.expect(revoked, "+OK\r\n", "CLIENT", "PAUSE", "100000")
	other.expect("+OK\r\n", "SET", "k", "1")
}

// A forwarded request may change the local shard through another node, as FLUSHALL and FUNCTION LOAD do. The ReadIndex
// round of the login precedes that change, so the reads behind the request need a new round.
func TestReadAfterForwardedRequestNeedsNewReadRound(t *testing.T) {
	s := newShardPair(t)
	c := s.local.dial()
	s.local.rep.completesAtOnce, s.local.withholdsProofs = false, true
	s.expect(c, "", "AUTH default any", "SELECT 3", "BLPOP q 0", "SELECT 0", "GET k")
	s.local.rep.completeReadRound()
	s.expect(c, "+OK\r\n+OK\r\n")
	producer := s.remote.dial()
	producer.do("SELECT", "3")
	producer.do("LPUSH", "q", "e")
	s.expect(c, "*2\r\n$1\r\nq\r\n$1\r\ne\r\n+OK\r\n")
	s.apply(s.local, func(b *engine.BatchWriter) { b.Command(0, [][]byte{[]byte("SET"), []byte("k"), []byte("1")}) })
	s.local.rep.completeReadRound()
	s.expect(c, "$1\r\n1\r\n")
}

// A node without quorum records that an empty node has asked to join, so that the status can report the request. The
// node must not hand out join credentials, because it cannot confirm the login.
func TestJoinAtANodeWithoutQuorumIsRecordedButNotGranted(t *testing.T) {
	n := newCutOffNode(t)
	c := n.client(Standalone)
	c.expect("+OK\r\n", "AUTH", "app", "old")
	c.do("FOXTAIL", "JOIN", "{}")
	if calls := n.rep.operator.calls; len(calls) != 1 || calls[0] != "answer KNOCK {}" {
		t.Errorf("the cluster was asked %q", calls)
	}
}

// The client's own node knows the user and its permissions, so a refusal by a node that has missed them would be wrong.
func TestNodeWithoutAQuorumDeniesNoForwardedTransaction(t *testing.T) {
	for _, user := range []string{"new", "app"} {
		n := newCutOffNode(t)
		(&shardPair{t: t}).apply(n.harness, setAppUser("-llen"))
		sock := newSocket()
		greeting := `{"user":"` + user + `","proto":2}`
		c := &testConn{Conn: n.srv.AcceptFar(sock, []byte(greeting)), h: n.harness, sock: sock}
		n.conns = append(n.conns, c)

		for _, step := range []struct{ line, want string }{
			{"MULTI", "+OK"},
			{"LLEN list", "-" + string(errMasterDown)},
			{"EXEC", "-" + string(errDiscarded+errMasterDown)},
		} {
			if got := n.doWithFailingReads(c, step.line); got != step.want+"\r\n" {
				t.Errorf("%s of %s: got %q, want %q", step.line, user, got, step.want)
			}
		}
	}
}

// The database of a queued command is known only at EXEC, so only EXEC can find that the node's users deny it.
func TestTransactionInADeniedDatabaseWaitsForTheCurrentUsers(t *testing.T) {
	h, c := newLaggingSubscriber(t, "~*", "+@all", "db=1")
	c.expect("+OK\r\n", "MULTI")
	c.expect("+QUEUED\r\n", "SET", "k", "v")
	c.expectPending("EXEC")

	(&shardPair{t: t}).apply(h, setAppUser("db=0,1"))
	h.withholdsProofs, h.rep.completesAtOnce = false, true
	h.runUntilIdle(c)
	if got, want := c.takeOutput(), "*1\r\n+OK\r\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestPasswordCanNameTheUser(t *testing.T) {
	const wrong, needless = "-WRONGPASS", "-ERR AUTH"
	for _, test := range []struct{ requirepass, login, want string }{
		{"node", "AUTH app:se:cret", "app"},
		{"node", "AUTH default app:se:cret", "app"},
		{"node", "HELLO 3 AUTH default app:se:cret", "app"},
		{"node", "AUTH default:node", "default"},
		{"node", "AUTH app app:se:cret", wrong},
		{"node", "AUTH app:wrong", wrong},
		{"node", "AUTH open:anything", wrong},
		{"node", "AUTH disabled:secret", wrong},
		{"node", "AUTH :node", wrong},
		{"app:se:cret", "AUTH app:se:cret", "default"},
		{"app:other", "AUTH app:other", "default"},
		{"", "AUTH app:se:cret", "app"},
		{"", "AUTH app:revoked", wrong},
		{"", "AUTH app:", wrong},
		{"", "HELLO 2 AUTH default app:revoked", wrong},
		{"", "AUTH default disabled:secret", wrong},
		{"", "AUTH default locked:revoked", wrong},
		{"", "AUTH default open:anything", "default"},
		{"", "AUTH default some:text", "default"},
		{"", "AUTH default app", "default"},
		{"", "AUTH some:text", needless},
	} {
		h := newHarness(t, "--requirepass", test.requirepass)
		(&shardPair{t: t}).apply(h, func(b *engine.BatchWriter) {
			b.SetUser("app", nil, []string{"on", hashRule("se:cret"), "+@all"})
			b.SetUser("open", nil, []string{"on", "nopass", "+@all"})
			b.SetUser("disabled", nil, []string{"off", hashRule("secret"), "+@all"})
			b.SetUser("locked", nil, []string{"on", "+@all"})
		})
		c := h.dial()
		got := c.do(strings.Fields(test.login)...)
		if !strings.HasPrefix(got, "-") {
			got = c.userName
		}
		if !strings.HasPrefix(got, test.want) {
			t.Errorf("%s with requirepass %q: got %q, want %s", test.login, test.requirepass, got, test.want)
		}
	}
}

func TestRevokedPasswordWithAUserIsNotTakenForDefault(t *testing.T) {
	for _, revocation := range []string{"ACL DELUSER app", "ACL SETUSER app nopass", "ACL SETUSER app off nopass"} {
		h := newHarness(t)
		admin := h.dial()
		admin.expect("+OK\r\n", "ACL", "SETUSER", "app", "on", ">secret", "+get")
		admin.do(strings.Fields(revocation)...)

		for _, login := range []string{"AUTH app:secret", "HELLO 3 AUTH default app:secret"} {
			if got := h.dial().do(strings.Fields(login)...); !strings.HasPrefix(got, "-WRONGPASS") {
				t.Errorf("%s after %s: got %q", login, revocation, got)
			}
		}
		h.dial().expect("+OK\r\n", "AUTH", "default", "app:needless")
	}
}

func TestPasswordWithAUserStaysOutOfAllLogs(t *testing.T) {
	h := newHarness(t, "--requirepass", "node", "--slowlog-log-slower-than", "0")
	h.srv.clock = func() time.Duration { return h.now.Mono }
	admin, monitor, c := h.dial(), h.dial(), h.dial()
	admin.do("AUTH", "node")
	admin.do("ACL", "SETUSER", "app", "on", ">hidden", "+@all")
	monitor.do("AUTH", "node")
	monitor.do("MONITOR")
	for _, text := range []string{"app:hidden", "app:hidden2", "hidden:hidden"} {
		c.do("AUTH", text)
		c.do("HELLO", "2", "AUTH", "default", text)
	}

	h.turn(monitor)
	denials := admin.do("ACL", "LOG")
	for _, log := range []string{denials, admin.do("SLOWLOG", "GET", "-1"), monitor.takeOutput()} {
		if strings.Contains(log, "hidden") || !strings.Contains(log, "AUTH") {
			t.Errorf("a log has a password, or no login: %q", log)
		}
	}
	if !strings.HasPrefix(denials, "*1\r\n") || !strings.Contains(denials, "username\r\n$7\r\ndefault\r\n") {
		t.Errorf("the failures are not logged for default: %q", denials)
	}
}

func TestHTTPCredentialsAreNotSplit(t *testing.T) {
	h := newHarness(t, "--requirepass", "node")
	(&shardPair{t: t}).apply(h, setAppUser("on", hashRule("p"), "~*", "+@all"))
	h.dialHTTP().expect("401 ...", "GET /get/k", "", "Authorization: Bearer app:p")
	h.dialPage().expect("-"+string(errWrongPass)+"\r\n", "AUTH", "default", "app:p")
}

// The node may have missed the creation of the user. Its session would later be confirmed as one of default.
func TestNodeWithoutAQuorumTakesNoPasswordWithAUserForDefault(t *testing.T) {
	n := newServingNode(t, "--close-clients-when-unavailable", "no")
	n.cutOff()
	n.advance(3 * time.Second)
	for line, want := range map[string]string{"AUTH default new:secret": "-MASTERDOWN", "AUTH default any": "+OK"} {
		if got := n.doWithFailingReads(n.client(Standalone), line); !strings.HasPrefix(got, want) {
			t.Errorf("%s: got %q, want %s", line, got, want)
		}
	}
}

func TestOtherShardChecksAnUnconfirmedPasswordWithAUser(t *testing.T) {
	s := newShardPair(t)
	s.setPlacement(0, 2)
	for _, h := range []*harness{s.local, s.remote} {
		s.apply(h, setAppUser("on", hashRule("old"), hashRule("kept"), "~*", "+@all"))
	}
	s.runTurns()
	s.local.rep.completesAtOnce, s.local.withholdsProofs = false, true
	s.local.setCutOff(true)
	s.apply(s.remote, setAppUser("resetpass", hashRule("kept")))
	s.runTurns()

	s.expect(s.local.dial(), "+OK\r\n-"+string(errNoAuth)+"\r\n", "AUTH app:old", "INCR n")
	s.expect(s.local.dial(), "+OK\r\n:1\r\n", "AUTH app:kept", "INCR n")
}
