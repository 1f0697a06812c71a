package resp

import (
	"bufio"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/testmain"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/client"
)

// The replies are compared with those of redis-server 7.0 if it is installed, and otherwise with recorded replies.
// Foxtail lists the rules of a user in the order in which they were given, as Redis 7.2 does. Redis 7.0 reorders rules,
// so the steps use only rules whose order it keeps.
func TestACLRepliesMatchRedis(t *testing.T) {
	steps := []struct {
		line, want string
	}{
		{"ACL WHOAMI", "$7\r\ndefault\r\n"},
		{"ACL SETUSER u on >p ~k* %R~r* resetchannels &c* +@all -@dangerous +config|get", "+OK\r\n"},
		{"ACL SETUSER v (+get ~a*) (+set ~b*)", "+OK\r\n"},
		{"ACL LIST", "*3\r\n$51\r\nuser default on nopass sanitize-payload ~*"},
		{"ACL GETUSER u", ""}, {"ACL GETUSER v", ""}, {"ACL GETUSER none", ""},
		{"ACL USERS", "*3\r\n$7\r\ndefault\r\n$1\r\nu\r\n$1\r\nv\r\n"},
		{"ACL CAT nope", "-ERR Unknown category 'nope'\r\n"},
		{"ACL SETUSER u +nosuch",
			"-ERR Error in ACL SETUSER modifier '+nosuch': Unknown command or category name in ACL\r\n"},
		{"ACL SETUSER u foo", ""}, {"ACL SETUSER u +@nosuch", ""}, {"ACL SETUSER u #abc", ""},
		{"ACL SETUSER u <zz", ""}, {"ACL SETUSER u !abc", ""},
		{"ACL SETUSER u (+get", ""}, {"ACL SETUSER u %X~a", ""}, {"ACL SETUSER f +get|foo", ""}, {"ACL LIST", ""},
		{"ACL DRYRUN f get foo", ""}, {"ACL DELUSER f", ""}, {"ACL SETUSER u -config|foo", ""},
		{"ACL SETUSER u +config|get|x", ""}, {"ACL SETUSER u (on)", ""}, {"ACL SETUSER u allkeys ~x", ""},
		{"ACL SETUSER u &x allchannels &y", ""},
		{"ACL SETUSER u %RW~z %~y", ""}, {"ACL LIST", ""}, {"ACL DELUSER default", ""},
		{"ACL DELUSER v nobody", ":1\r\n"},
		{"ACL GENPASS 0", ""}, {"ACL GENPASS 5000", ""}, {"ACL GENPASS x", ""},
		{"ACL SETUSER v (+get ~a*) (+set ~b*) (%W~w +mset) +publish &news", "+OK\r\n"}, {"ACL LIST", ""},
		{"ACL DRYRUN nobody get a", "-ERR User 'nobody' not found\r\n"}, {"ACL DRYRUN v get b", ""},
		{"ACL DRYRUN v get a", "+OK\r\n"},
		{"ACL DRYRUN v nosuch", ""}, {"ACL DRYRUN v get", ""}, {"ACL DRYRUN v incr a", ""},
		{"ACL DRYRUN v set bb 1", ""}, {"ACL DRYRUN v set a 1", ""},
		{"ACL DRYRUN v mset w 1", ""}, {"ACL DRYRUN v mset w 1 x 2", ""}, {"ACL DRYRUN v publish news x", ""},
		{"ACL DRYRUN v publish other x", ""},
		{"ACL DRYRUN v auth x y", ""},
		{"ACL LOAD", ""}, {"ACL SAVE", ""}, {"ACL LOG x", ""}, {"ACL LOG RESET", "+OK\r\n"}, {"ACL LOG -1", "*0\r\n"},
		{"ACL SETUSER w on nopass +get +acl|whoami ~a*", "+OK\r\n"},
		{"AUTH x", ""}, {"AUTH nobody x", ""}, {"AUTH u wrong", ""}, {"AUTH w anything", "+OK\r\n"},
		{"ACL WHOAMI", "$1\r\nw\r\n"}, {"SET a 1", "-NOPERM User w has no permissions to run the 'set' command\r\n"},
		{"GET b", "-NOPERM No permissions to access a key\r\n"}, {"GET a", "$-1\r\n"},
		{"MULTI", ""}, {"CONFIG GET x", ""}, {"ACL SETUSER w +@all", ""}, {"AUTH default x", "+OK\r\n"},
		{"ACL SETUSER w -@all +@read -get", "+OK\r\n"}, {"ACL LIST", ""}, {"ACL SETUSER w -@all +config -config|get",
			"+OK\r\n"}, {"ACL LIST", ""}, {"ACL SETUSER w +@all -@all", ""}, {"ACL LIST", ""},
		{"ACL SETUSER w +multi +exec +set ~a*", ""}, {"HELLO 2 AUTH w x SETNAME n", "skip"}, {"MULTI", "+OK\r\n"},
		{"SET b 1", ""}, {"EXEC", "-EXECABORT Transaction discarded because of previous errors.\r\n"},
		{"SET a 1", "+OK\r\n"}, {"AUTH default x", "+OK\r\n"}, {"ACL DELUSER u v w", ":3\r\n"},
		{"ACL CAT a b", ""}, {"ACL GENPASS 1 2", ""}, {"ACL LOG 1 2", ""},
		{"ACL SETUSER rw on nopass +@all %R~r* %W~w*", "+OK\r\n"}, {"ACL DRYRUN rw SET w 1", "+OK\r\n"},
		{"ACL DRYRUN rw SET w 1 GET", ""}, {"ACL DRYRUN rw SET r 1", ""},
		{"ACL DRYRUN rw BITFIELD r GET u4 0 OVERFLOW WRAP", "+OK\r\n"},
		{"ACL DRYRUN rw BITFIELD r GET u4 0 SET u4 0 1", ""}, {"ACL DRYRUN rw BITFIELD w GET u4 0", ""},
		{"ACL DRYRUN rw BITFIELD r GET u4", ""}, {"COMMAND GETKEYSANDFLAGS BITFIELD r GET u4 0", ""},
		{"COMMAND GETKEYSANDFLAGS BITFIELD r INCRBY u4 0 1", ""},
		{"ACL SETUSER rw (+mget ~m*)", "+OK\r\n"}, {"ACL DRYRUN rw MGET m1 m2 r1 x", ""},
		{"ACL DRYRUN rw MGET r1 m1 m2 x", ""}, {"ACL DELUSER rw", ":1\r\n"},
		{"ACL SETUSER s on nopass +@all ~k*", "+OK\r\n"}, {"AUTH s x", "+OK\r\n"}, {"SORT k BY nosort", "*0\r\n"},
		{"SORT k LIMIT 0 1 STORE kk", ":0\r\n"},
		{"SORT k STORE other", "-NOPERM No permissions to access a key\r\n"},
		{"SORT k BY k*", "-ERR BY option of SORT denied due to insufficient ACL permissions.\r\n"},
		{"SORT_RO k GET #", "-ERR GET option of SORT denied due to insufficient ACL permissions.\r\n"},
		{"COMMAND GETKEYSANDFLAGS SORT k LIMIT store 1 STORE kk", ""}, {"AUTH default x", "+OK\r\n"},
		{"ACL SETUSER s ~*", "+OK\r\n"}, {"AUTH s x", "+OK\r\n"}, {"SORT_RO k BY k* GET #", "*0\r\n"},
		{"AUTH default x", "+OK\r\n"}, {"ACL DELUSER s", ":1\r\n"},
	}
	h := newHarness(t)
	c := h.dial()
	run := func(t *testing.T, o *oracle) {
		for _, s := range steps {
			words := strings.Fields(s.line)
			c.send(words...)
			h.turn(c)
			h.turn(c)
			got := c.takeOutput()
			if s.want == "skip" {
				if o != nil {
					o.do(words...)
				}
				continue
			}
			if o != nil {
				if want := o.do(words...); normalizeDenials(got) != normalizeDenials(want) {
					t.Errorf("%s\n got %q\nwant %q", s.line, got, want)
				}
			}
			if !strings.HasPrefix(got, s.want) {
				t.Errorf("%s\n got %q\nwant %q", s.line, got, s.want)
			}
		}
	}
	run(t, nil)
	t.Run("oracle", func(t *testing.T) {
		o := startOracle(t)
		h = newHarness(t)
		c = nil
		c = h.dial()
		run(t, o)
	})
}

// normalizeDenials normalizes a reply, so that the differently worded permission errors of Redis 7.0 and 7.2 compare
// equal.
func normalizeDenials(reply string) string {
	return versionDependentACLParts.ReplaceAllString(denials.ReplaceAllString(reply, "denied"), "")
}

// versionDependentACLParts matches the flag sanitize-payload, which Redis 7.0 does not list, and the RESP lengths that
// the flag changes.
var versionDependentACLParts = regexp.MustCompile(`\$\d+\r\n|flags\r\n\*\d+|sanitize-payload(?: |\r\n)`)

var denials = regexp.MustCompile(`(?:\$\d+\r\n)?(?:(?:User \S+|[Tt]his user) has no permissions|No permissions to access a (?:key|channel)|ACL failure in script: (?:User \S+ has no permissions to run the '\S+' command|No permissions to access a (?:key|channel)))(?: to access one of the (?:key|channel)s used as arguments)?|The user executing the script can't (?:run this command or subcommand|access at least one of the keys mentioned in the command arguments|publish to the channel mentioned in the command)`)

// Closing a connection can compact the server's list of connections while ACL DELUSER iterates over that list. The test
// opens 200 connections to check that none is skipped.
func TestDeletingUserClosesAllItsConnections(t *testing.T) {
	h := newHarness(t)
	admin := h.dial()
	admin.do("ACL", "SETUSER", "u", "on", "nopass", "+@all")
	var conns []*testConn
	for range 200 {
		c := h.dial()
		c.do("AUTH", "u", "x")
		conns = append(conns, c)
	}
	admin.do("ACL", "DELUSER", "u")
	for i, c := range conns {
		if !c.sock.closed {
			t.Fatalf("connection %d of a deleted user is open", i)
		}
	}
	if got := admin.do("PING"); got != "+PONG\r\n" {
		t.Errorf("PING: %q", got)
	}
}

// An open connection is checked against the current permissions of its user, and is closed when the user is deleted.
func TestACLChangesApplyToExistingConnections(t *testing.T) {
	h := newHarness(t)
	a, b := h.dial(), h.dial()
	expect := func(c *testConn, want string, words ...string) {
		t.Helper()
		c.send(words...)
		h.turn(c)
		h.turn(c)
		if got := c.takeOutput(); got != want {
			t.Errorf("%q: got %q, want %q", words, got, want)
		}
	}
	expect(a, "+OK\r\n", "ACL", "SETUSER", "u", "on", ">p", "~*", "+get", "+acl|whoami")
	expect(b, "+OK\r\n", "AUTH", "u", "p")
	expect(b, "$-1\r\n", "GET", "x")
	expect(a, "+OK\r\n", "ACL", "SETUSER", "u", "-get")
	expect(b, "-NOPERM User u has no permissions to run the 'get' command\r\n", "GET", "x")
	expect(a, ":1\r\n", "ACL", "DELUSER", "u")
	b.send("PING")
	h.turn(b)
	if !b.sock.closed {
		t.Error("the connection of a deleted user is open")
	}
	// When a user loses the permission for a channel, its subscribed connections are closed. When the user loses the
	// permission for a key or command, its blocked calls fail with NOPERM.
	expect(a, "+OK\r\n", "ACL", "SETUSER", "u", "on", "nopass", "~*", "+@all", "&a", "&b*")
	login := func() *testConn {
		b := h.dial()
		expect(b, "+OK\r\n", "AUTH", "u", "p")
		return b
	}
	channel, pattern, pop, keep := login(), login(), login(), login()
	channel.do("SUBSCRIBE", "bee")
	pattern.do("PSUBSCRIBE", "b*")
	pop.expectBlocks("BLPOP", "q", "0")
	keep.do("SUBSCRIBE", "a")
	expect(a, "+OK\r\n", "ACL", "SETUSER", "u", "resetchannels", "(&a)", "(&b?)", "resetkeys", "~other")
	h.runUntilIdle(a, channel, pattern, pop, keep)
	if !pattern.sock.closed || !channel.sock.closed || keep.sock.closed || pop.sock.closed {
		t.Errorf("closed: channel %v, pattern %v, allowed channel %v, blocked %v", channel.sock.closed,
			pattern.sock.closed, keep.sock.closed, pop.sock.closed)
	}
	if got := pop.takeOutput(); got != "-"+string(engine.NoPermKey)+"\r\n" {
		t.Errorf("blocked: %q", got)
	}
	expect(a, ":1\r\n", "RPUSH", "q", "x")
	pop.expectBlocks("BLPOP", "other", "0")
	expect(a, "+OK\r\n", "ACL", "SETUSER", "u", "-blpop")
	h.runUntilIdle(a, pop)
	if got := pop.takeOutput(); got != "-NOPERM User u has no permissions to run the 'blpop' command\r\n" {
		t.Errorf("blocked: %q", got)
	}
	expect(pop, ":1\r\n", "ACL", "DELUSER", "u")
	if !pop.sock.closed || !keep.sock.closed {
		t.Error("a connection of a deleted user is open")
	}
	expect(a, "+OK\r\n", "ACL", "SETUSER", "default", ">new")
	c := h.dial()
	expect(c, "-NOAUTH Authentication required.\r\n", "GET", "x")
	expect(c, "-WRONGPASS invalid username-password pair or user is disabled.\r\n", "AUTH", "old")
	expect(c, "+OK\r\n", "AUTH", "new")
	expect(c, "$-1\r\n", "GET", "x")
}

// The commands that a script calls are checked against the permissions of the user who runs the script, as in Redis.
func TestScriptACLChecksMatchRedis(t *testing.T) {
	for _, proto := range []int{2, 3} {
		compareTranscript(t, startOracle(t), proto, `
		B> SET k:1 one
		B> SET x:1 one
		B> ACL SETUSER u on >p ~k:* %R~r:* &c:* +@scripting +@string -append +publish +select|0 +exec +multi +auth +config|get -setex +ping +echo
		A> AUTH u p
		A> EVAL return(redis.call('GET',KEYS[1])) 1 k:1
		A> EVAL return(redis.call('SET',KEYS[1],ARGV[1])) 1 k:1 two
		A> EVAL return(redis.call('GET',ARGV[1])) 0 k:1
		A> EVAL return(redis.pcall('GET',ARGV[1])) 0 x:1
		A> EVAL return(redis.call('GET',KEYS[1])) 1 x:1
		A> EVAL return(redis.pcall('GET',KEYS[1])) 1 r:1
		A> EVAL return(redis.pcall('SET',KEYS[1],'v')) 1 r:1
		A> EVAL return(redis.pcall('SET',ARGV[1],'v')) 0 r:1
		A> EVAL return(redis.pcall('APPEND',KEYS[1],'v')) 1 k:1
		A> EVAL return(redis.pcall('SETEX',KEYS[1],1,'v')) 1 k:1
		A> EVAL return(redis.pcall('DEL',KEYS[1])) 1 k:1
		A> EVAL return(redis.pcall('LPUSH',KEYS[1],'v')) 1 k:1
		A> EVAL return(redis.pcall('PUBLISH',KEYS[1],'v')) 1 k:x
		A> EVAL return{redis.pcall('PUBLISH','c:1','v')} 0
		A> EVAL return{redis.pcall('SELECT',0),redis.pcall('SELECT',1)} 0
		A> EVAL return{redis.pcall('SELECT',1)} 0
		A> EVAL return{redis.pcall('ECHO','x')} 0
		A> EVAL return{redis.acl_check_cmd('GET','k:1'),redis.acl_check_cmd('GET','x:1'),redis.acl_check_cmd('SET','r:1','v'),redis.acl_check_cmd('GET','r:1')} 0
		A> EVAL_RO return(redis.call('GET',KEYS[1])) 1 k:1
		A> EVAL_RO return(redis.call('GET',ARGV[1])) 0 x:1
		A> MULTI
		A> EVAL_RO return(redis.call('GET',ARGV[1])) 0 k:1
		A> EVAL return(redis.pcall('SET',ARGV[1],'v')) 0 x:1
		A> GET k:1
		A> EXEC
		B> ACL SETUSER u allkeys
		A> EVAL return(redis.call('GET',ARGV[1])) 0 x:1
		B> EVAL return(redis.call('GET',ARGV[1])) 0 x:1
		B> ACL SETUSER u -@all +eval +ping +echo (+get ~x:*)
		A> EVAL return(redis.pcall('GET',ARGV[1])) 0 x:1
		A> EVAL return(redis.pcall('GET',ARGV[1])) 0 k:1
		A> FCALL f 0
`)
	}
}

func TestClientKillUser(t *testing.T) {
	h := newHarness(t)
	c, u := h.dial(), h.dial()
	c.expect("+OK\r\n", "ACL", "SETUSER", "u", "on", "nopass", "+@all", "~*")
	u.expect("+OK\r\n", "AUTH", "u", "x")
	c.expect("-ERR No such user 'nobody'\r\n", "CLIENT", "KILL", "USER", "nobody")
	c.expect(":0\r\n", "CLIENT", "KILL", "USER", "default")
	u.expect("+PONG\r\n", "PING")
	c.expect(":1\r\n", "CLIENT", "KILL", "USER", "u")
	c.expect(":0\r\n", "CLIENT", "KILL", "USER", "u")
}

// usersChange is a change of users, with the user and the password that the client presents.
type usersChange struct {
	name           string
	initialRules   string // additional ACL rules of the user "app" before the change
	user, password string // the client's credentials; with an empty user, the client does not log in
	apply          func(b *engine.BatchWriter)
}

func setAppUser(rules ...string) func(b *engine.BatchWriter) {
	return func(b *engine.BatchWriter) { b.SetUser("app", nil, rules) }
}

func hashRule(password string) string { return "#" + engine.HashPassword([]byte(password)) }

var usersChanges = []usersChange{
	{name: "password set", apply: func(b *engine.BatchWriter) { b.SetUser("default", nil, []string{hashRule("p")}) }},
	{name: "password revoked", user: "app", password: "p", apply: setAppUser("resetpass", hashRule("new"))},
	{name: "password added", user: "app", password: "new", apply: setAppUser(hashRule("new"))},
	{name: "user deleted", user: "app", password: "p",
		apply: func(b *engine.BatchWriter) { b.DelUsers([]string{"app"}) }},
	{name: "user created again", user: "app", password: "p", apply: func(b *engine.BatchWriter) {
		b.DelUsers([]string{"app"})
		b.SetUser("app", nil, []string{"on", hashRule("other"), "~*", "&*", "+@all"})
	}},
	{name: "commands removed", user: "app", password: "p",
		apply: setAppUser("-@all", "+multi", "+exec", "+eval", "+once")},
	{name: "keys removed", user: "app", password: "p", apply: setAppUser("resetkeys")},
	{name: "channels removed", user: "app", password: "p", apply: setAppUser("resetchannels")},
	{name: "database removed", user: "app", password: "p", apply: setAppUser("db=1")},
	{name: "rights granted", initialRules: "-@all +multi +exec +once", user: "app", password: "p",
		apply: setAppUser("+@all")},
}

var requestPaths = []string{"alone", "series", "multi", "script", "once", "http", "forwarded", "cluster"}

// nodeStates lists the states in which a lagging node can receive the request. In all of them, the node has not yet
// applied the change of users. Learners need no state of their own, because this package treats them as followers.
var nodeStates = []string{
	"behind",     // The client logged in before the change.
	"connecting", // The client connects after the change.
	"restarted",  // The client connects and logs in while the node loads, and sends the request afterwards.
}

// permissionCase is one case of the test matrix: a request, the path by which it arrives, the state of the node, and a
// change of users.
type permissionCase struct {
	words       []string
	path, state string
	change      usersChange
}

// permissionOutcome is the visible result of a request: the reply to the client, and the state of the node afterwards.
type permissionOutcome struct {
	reply string // the code of the last reply if that is an error, else "ok"; "closed" if the session has ended
	state string
}

// laggingNode is a test node that can lag: the test can keep it from applying log entries and completing reads.
type laggingNode struct {
	*harness
	testCase permissionCase
	sock     *stubSocket
	owner    SocketOwner
}

func (n *laggingNode) applyForeign(add func(b *engine.BatchWriter)) {
	(&shardPair{t: n.t}).apply(n.harness, add)
}

// run runs 12 turns of the event loop. Unless isHeldBack is set, the node applies its batches and completes its reads.
func (n *laggingNode) run(isHeldBack bool) {
	for range 12 {
		n.srv.Begin(n.now)
		if s := n.sock; s != nil && !s.closed && s.wantsRead && len(s.in) > 0 {
			n.owner.Readable()
		}
		for n.srv.ProposeBatch(); !isHeldBack && len(n.rep.proposed) > 0; {
			if err := n.rep.applyOldest(); err != nil {
				n.t.Fatal(err)
			}
		}
		if !isHeldBack {
			n.rep.completeReadRound()
		}
		n.srv.Flush(n.now)
	}
}

// connect opens the connection and sends the login. For a forwarded session, born is the revision at which the user
// "app" was created, as the forwarding node knows it.
func (n *laggingNode) connect(born uint64) {
	change := n.testCase.change
	n.sock = newSocket()
	switch n.testCase.path {
	case "http":
		n.owner = AcceptHTTP(n.srv, n.sock)
	case "forwarded":
		n.owner = n.srv.AcceptFar(n.sock, fmt.Appendf(nil, `{"user":"app","proto":2,"born":%d}`, born))
	default:
		n.owner = n.srv.Accept(n.sock, map[bool]ListenerMode{true: Cluster}[n.testCase.path == "cluster"])
		if change.user != "" {
			n.sock.in = client.AppendCommand(n.sock.in, "AUTH", change.user, change.password)
		}
	}
}

func (n *laggingNode) request(session string) {
	words := n.testCase.words
	requests := map[string][][]string{
		"series": {words, words, words},
		"multi":  {{"MULTI"}, words, {"EXEC"}},
		"script": {append([]string{"EVAL", "return redis.pcall(unpack(ARGV))", "0"}, words...)},
		"once":   {append([]string{"ONCE", session, "1"}, words...)},
	}[n.testCase.path]
	if n.testCase.path == "http" {
		body, err := json.Marshal(words)
		if err != nil {
			n.t.Fatal(err)
		}
		fields := []string{"Upstash-Response-Format: resp2"}
		if c := n.testCase.change; c.user != "" {
			token := base64.StdEncoding.EncodeToString([]byte(c.user + ":" + c.password))
			fields = append(fields, "Authorization: Basic "+token)
		}
		n.sock.in = append(n.sock.in, webRequest("POST /", string(body), fields...)...)
		return
	} else if requests == nil {
		requests = [][]string{words}
	}
	for _, request := range requests {
		n.sock.in = client.AppendCommand(n.sock.in, request...)
	}
}

// outcome sends the request of the case to a new node and returns the outcome. If isLate is set, the node applies the
// change of users only after the request has arrived. Otherwise the node applies the change first.
func (cell permissionCase) outcome(t *testing.T, dir string, isLate bool) permissionOutcome {
	n := &laggingNode{harness: newHarness(t, "--dir", dir), testCase: cell}
	admin := n.dial()
	admin.do(strings.Fields("ACL SETUSER app on >p ~* &* +@all " + cell.change.initialRules)...)
	admin.do("SET", "k", "1")
	born := n.rep.eng.User("app").Identity().Born
	session := ""
	if cell.path == "once" {
		owner := n.dial()
		if cell.change.user != "" {
			owner.do("AUTH", "app", "p")
		}
		session = strings.Fields(owner.do("ONCE", "NEW"))[1]
		owner.Closed()
	}
	if cell.change.user != "" { // Otherwise a client whose login fails would continue as the user default.
		admin.do("ACL", "SETUSER", "default", "off")
	}
	admin.Closed()
	if cell.state == "behind" {
		n.connect(born)
		n.run(false)
		n.sock.out.Reset()
	}
	n.rep.completesAtOnce = !isLate
	if !isLate {
		n.applyForeign(cell.change.apply)
		n.run(false)
	}
	if cell.state != "behind" {
		isLoading := isLate && cell.state == "restarted"
		n.srv.SetLoading(isLoading)
		n.connect(born)
		if isLoading {
			n.run(true)
			n.srv.SetLoading(false)
		}
	}
	n.request(session)
	n.run(isLate)
	if isLate {
		n.applyForeign(cell.change.apply)
	}
	n.now.Mono += time.Millisecond
	n.run(false)
	state := fmt.Sprint(n.rep.eng.MemoryUsed(), n.rep.eng.Blocked(), n.srv.authorizer.users.Describe(),
		n.rep.operator.calls)
	return permissionOutcome{n.lastReply(), state}
}

func (n *laggingNode) lastReply() (code string) {
	text := n.sock.out.String()
	if n.testCase.path == "http" {
		return strings.Fields(text + " no no")[1]
	}
	for in := bufio.NewReader(strings.NewReader(text)); ; {
		first, err := in.Peek(1)
		if err != nil {
			break
		}
		code = "ok"
		if first[0] == '-' {
			line, _ := in.ReadString('\n')
			code = strings.Fields(line)[0]
			// SYNC replies with a replication stream, which is not RESP.
		} else if _, err := client.ReadReply(in, 0); err != nil {
			break
		}
	}
	if hasNoResult := code != "ok" || text == "+OK\r\n" || strings.HasSuffix(text, "+QUEUED\r\n"); n.sock.closed &&
		hasNoResult {
		return "closed"
	}
	return code
}

// check compares the outcome of the request at a lagging node with its outcome at a node that is up to date.
func (cell permissionCase) check(t *testing.T, dir string, cmd *command) {
	isOwnAffair := cmd.kind == kindSession && cmd.proofRule.skipsProof
	switch {
	case cell.path == "forwarded" && (cell.change.user == "" || strings.HasPrefix(cell.change.name, "password")):
		return // The forwarding node checks the password, not the node under test.
	case isOwnAffair && (cell.state == "behind" || cell.path == "forwarded"),
		cmd.setsUpForwarding() && cell.path == "forwarded":
		return // proofRuleGroups exempts these commands from waiting for the current users.
	case cmd.proofRule.skipsProofWhileServing && cell.path != "multi" &&
		(cell.state == "behind" || cell.path == "forwarded"):
		return // The node confirms the subscription, and then ends it (TestSubscriptionEndsWithItsPermission).
	case cell.state == "restarted" && (cmd.name == "quit" || cmd.name == "foxtail|who"):
		// These commands need no login, but the lagging node closes the connection because of the login before them.
		return
	case cell.path == "cluster" && (cmd.name == "move" || cmd.name == "swapdb"):
		return // The cluster port refuses these commands for every user, so permissions do not matter.
	case cell.path == "once" && !cmd.mayRunOnce():
		return
	case cell.path == "once" && cmd.row.Has(engine.Relays):
		return // Only nodes know these commands, so ONCE refuses them for every user.
	case cell.change.name == "password added" && cell.state != "connecting":
		return // The client would log in with the new password before the node can know that password.
	}
	want, got := cell.outcome(t, dir, false), cell.outcome(t, dir, true)
	// The two nodes may reject a client in different ways, which count as equal. A deleted user loses its connection,
	// but may get an error first. A login that cannot be confirmed is closed instead of refused. A request with many
	// arguments closes the connection only at a node that already requires a password.
	isShutOut := func(reply string) bool {
		return slices.Contains([]string{"closed", "-NOAUTH", "401", "no"}, reply)
	}
	if got.state != want.state || got.reply != want.reply && !(isShutOut(want.reply) && isShutOut(got.reply)) {
		t.Errorf("%q, %s, %s, %s:\n got %+v\nwant %+v", cell.words, cell.path, cell.state, cell.change.name, got, want)
	}
}

// sampleRequest returns a request for a command whose arguments are all "k", or numbers where a command needs them to
// run.
func sampleRequest(cmd *command) []string {
	if words, isSpecial := map[string]string{
		"blpop": "BLPOP jobs 0", "config|set": "CONFIG SET maxmemory-samples 7", "acl|setuser": "ACL SETUSER new on",
		"eval_ro": "EVAL_RO return(redis.call('get','k')) 0", "raft|snapshot": "RAFT SNAPSHOT NOW",
		"script|load": "SCRIPT LOAD return(1)",
	}[cmd.name]; isSpecial {
		return strings.Fields(words)
	}
	words := strings.Split(cmd.name, "|")
	for len(words) < max(cmd.row.Arity, -cmd.row.Arity) {
		words = append(words, "k")
	}
	return words
}

// A request that is sent after a change of users must have the same reply and effect at a lagging node as at a node
// that has already applied the change. A few commands are tested with every combination of path, node state and change.
// Each other command is tested with one combination, or in the slow tier with every path and change.
func TestLaggingNodeAuthorizesLikeCurrentNode(t *testing.T) {
	everywhere := tier.Sample([]string{"get"}, []string{"get", "set", "config|get"})
	if testmain.IsLong() {
		everywhere = append(everywhere, "blpop", "eval_ro", "subscribe", "config|set", "acl|setuser")
	}
	var commands []*command
	newHarness(t).srv.table.each(func(cmd *command) {
		if cmd.subs == nil {
			commands = append(commands, cmd)
		}
	})
	for p, path := range requestPaths {
		t.Run(path, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			for i, cmd := range commands {
				for j := range len(usersChanges) * len(nodeStates) {
					change := usersChanges[j%len(usersChanges)]
					state := nodeStates[j/len(usersChanges)]
					isPicked := j == (i+7*p)%(len(usersChanges)*len(nodeStates)) && (i+p)%len(requestPaths) == 0 ||
						testmain.IsLong() && j/len(usersChanges) == (i+j)%len(nodeStates)
					if isPicked || slices.Contains(everywhere, cmd.name) {
						permissionCase{sampleRequest(cmd), path, state, change}.check(t, dir, cmd)
					}
				}
			}
		})
	}
}

// newLaggingSubscriber returns a client that is logged in as the user app, at a node whose reads no longer complete.
func newLaggingSubscriber(t *testing.T, rules ...string) (*harness, *testConn) {
	h := newHarness(t)
	h.dial().expect("+OK\r\n", append([]string{"ACL", "SETUSER", "app", "on", ">p"}, rules...)...)
	c := h.dial()
	c.expect("+OK\r\n", "AUTH", "app", "p")
	h.rep.completesAtOnce = false
	h.withholdsProofs = true
	return h, c
}

// Celery causes a message without awaiting the confirmation of its subscription.
func TestSubscriptionDoesNotWaitForASlowLeader(t *testing.T) {
	for subscribe, publish := range map[string]string{
		"SUBSCRIBE": "PUBLISH", "PSUBSCRIBE": "PUBLISH", "SSUBSCRIBE": "SPUBLISH",
	} {
		h, c := newLaggingSubscriber(t, "&*", "+@all")
		c.send(subscribe, "task")
		h.turn(c)
		h.dial().expect(":1\r\n", publish, "task", "result")
		h.turn(c)
		if got := c.takeOutput(); !strings.Contains(got, "result") {
			t.Errorf("%s: the subscriber gets %q", subscribe, got)
		}
	}
}

func TestDeniedSubscriptionWaitsForTheCurrentUsers(t *testing.T) {
	h, c := newLaggingSubscriber(t, "+@all")
	c.expectPending("SUBSCRIBE", "task")
	(&shardPair{t: t}).apply(h, setAppUser("&task"))
	h.withholdsProofs = false
	h.runUntilIdle(c)
	if got, want := c.takeOutput(), "*3\r\n$9\r\nsubscribe\r\n$4\r\ntask\r\n:1\r\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// The node applies the change of users only after it has accepted the subscription.
func TestSubscriptionEndsWithItsPermission(t *testing.T) {
	for _, command := range subscribeCommands {
		for rule, wantsClosed := range map[string]bool{
			"-" + command: true, "-@pubsub": true, "resetchannels": true, "-publish": false, "(&other)": false,
		} {
			h, c := newLaggingSubscriber(t, "&task", "+@all")
			c.do(command, "task")
			(&shardPair{t: t}).apply(h, setAppUser(rule))
			h.runUntilIdle(c)
			if c.sock.closed != wantsClosed {
				t.Errorf("%s, then the rule %s: the connection is closed: %v", command, rule, c.sock.closed)
			}
		}
	}
}

func TestProofRulesNameOnlySessionCommands(t *testing.T) {
	s := newHarness(t).srv
	for name := range proofRules {
		cmd := s.table.named([]byte(name))
		if cmd == nil {
			cmd = s.sentinel.table.named([]byte(name))
		}
		if cmd == nil || cmd.run == nil && cmd.subs == nil {
			t.Errorf("proofRuleGroups lists %s, which is no session command", name)
		}
	}
}

// newCutOffNode returns a node that has lost its quorum, and knows the user app with the password "old".
func newCutOffNode(t *testing.T) *observedNode {
	n := newServingNode(t, "--requirepass", "secret", "--close-clients-when-unavailable", "no")
	(&shardPair{t: t}).apply(n.harness, setAppUser("on", hashRule("old"), "~*", "&*", "+@all", "-shutdown"))
	n.cutOff()
	n.advance(3 * time.Second)
	return n
}

// doWithFailingReads sends a command, makes the node's pending linearizable reads fail, and returns the beginning of
// the reply.
func (n *observedNode) doWithFailingReads(c *testConn, line string) string {
	c.send(strings.Fields(line)...)
	n.advance(20 * time.Millisecond)
	n.srv.ReadsFailed(n.rep.ticket + 1)
	n.rep.ticket++
	n.advance(20 * time.Millisecond)
	return c.takeOutput()
}

func TestUnconfirmedSessionOnlyDiagnosesAndRepairs(t *testing.T) {
	n := newCutOffNode(t)
	local, remote := n.client(Standalone), n.client(Standalone)
	remote.sock.remote = "192.0.2.1:40000"
	for _, row := range []struct{ line, local, remote string }{
		{"INFO", "-NOAUTH", "-NOAUTH"},
		{"AUTH app wrong", "-MASTERDOWN", "-MASTERDOWN"},
		{"AUTH app old", "+OK", "+OK"},
		{"INFO server", "$", "$"},
		{"RAFT STATUS", "*", "*"},
		{"CONFIG SET loglevel debug", "+OK", "+OK"},
		{"CONFIG GET requirepass", "*2", "*0"},
		{"SHUTDOWN", "-NOPERM", "-NOPERM"},
		{"ACL LIST", "*", "-MASTERDOWN"},
		{"CONFIG SET requirepass mine", "-MASTERDOWN", "-MASTERDOWN"},
		{"ACL SETUSER mine on", "-MASTERDOWN", "-MASTERDOWN"},
		{"RAFT SERVER REMOVE x", "-MASTERDOWN", "-MASTERDOWN"},
		{"SET k v", "-MASTERDOWN", "-MASTERDOWN"},
		{"PUBLISH c m", "-MASTERDOWN", "-MASTERDOWN"},
		{"SUBSCRIBE c", "-MASTERDOWN", "-MASTERDOWN"},
		{"MONITOR", "-MASTERDOWN", "-MASTERDOWN"},
	} {
		for c, want := range map[*testConn]string{local: row.local, remote: row.remote} {
			if got := n.doWithFailingReads(c, row.line); !strings.HasPrefix(got, want) {
				t.Errorf("%s from %s: got %.80q, want %s", row.line, c.sock.remote, got, want)
			}
		}
	}
	if len(n.rep.proposed) > 0 || n.srv.writes.batch.Len() > 0 {
		t.Error("an unconfirmed session has proposed an operation")
	}
}

func TestUnconfirmedSessionIsJudgedAgainWhenTheNodeServes(t *testing.T) {
	n := newCutOffNode(t)
	revoked, kept := n.client(Standalone), n.client(Standalone)
	revoked.expect("+OK\r\n", "AUTH", "app", "old")
	kept.expect("+OK\r\n", "AUTH", "secret")
	(&shardPair{t: t}).apply(n.harness, setAppUser("resetpass", hashRule("new")))
	n.rep.isResponsive, n.rep.progress.HearsLeader = true, true
	n.advance(2 * time.Second)
	if !revoked.sock.closed || kept.loginState != loginConfirmed {
		t.Errorf("the revoked session is closed: %v; the other one has the standing %d",
			revoked.sock.closed, kept.loginState)
	}
	if left := len(n.srv.authorizer.unconfirmed); left != 0 {
		t.Errorf("%d sessions are still listed as unconfirmed", left)
	}
}

// A connection pool sends its login and its first read in one packet, and an HTTP request has its login in a header.
// One ReadIndex round must confirm both the login and the read.
func TestLoginAndReadShareOneRound(t *testing.T) {
	h := newHarness(t, "--requirepass", "p")
	h.rep.completesAtOnce, h.withholdsProofs = false, true
	c := h.dial()
	web := h.dialHTTP()
	c.sendLines("AUTH p", "CLIENT SETNAME pool", "GET k")
	h.runUntilIdle(c)
	web.send(webRequest("GET /kv/k", "", "Authorization: Basic ZGVmYXVsdDpw"))
	if got := c.takeOutput() + web.sock.out.String(); got != "" {
		t.Fatalf("before the round, the replies are %q", got)
	}
	h.rep.completeReadRound()
	h.runUntilIdle(c)
	web.send("")
	got, response := c.takeOutput(), web.response("GET")
	if got != "+OK\r\n+OK\r\n$-1\r\n" || !strings.HasPrefix(response, "404") {
		t.Errorf("after one round, the replies are %q and %q", got, response)
	}
}

// Every read waits for a running script, including the read that confirms a login. An operator must still be able to
// log in, in order to send SCRIPT KILL.
func TestLoginDoesNotWaitForALongScript(t *testing.T) {
	n := newServingNode(t, "--requirepass", "p")
	n.rep.isResponsive = false
	n.srv.Suspend(nil, true)
	c := n.client(Standalone)
	c.sendLines("AUTH p", "SCRIPT KILL")
	n.advance(loginProofTimeout + 2*readForecastPeriod)
	if got := c.takeOutput(); !strings.HasPrefix(got, "+OK\r\n-NOTBUSY") {
		t.Errorf("the replies are %q", got)
	}
}

// A node whose own shard has lost its quorum cannot confirm a login, so the healthy shard checks the credentials.
func TestHealthyShardServesThroughANodeWithoutQuorum(t *testing.T) {
	s := newShardPair(t)
	for _, h := range []*harness{s.local, s.remote} {
		s.apply(h, setAppUser("on", hashRule("old"), hashRule("kept"), "~*", "+@all"))
	}
	s.apply(s.remote, setAppUser("resetpass", hashRule("kept")))
	s.local.rep.completesAtOnce, s.local.withholdsProofs = false, true
	s.local.setCutOff(true)
	s.runTurns()
	kept := s.local.dial()
	revoked := s.local.dial()
	noAuth := "-" + string(errNoAuth) + "\r\n"
	s.expect(kept, "+OK\r\n+OK\r\n:1\r\n", "AUTH app kept", "SELECT 3", "INCR n")
	s.expect(kept, "+OK\r\n+QUEUED\r\n*1\r\n:2\r\n", "MULTI", "INCR n", "EXEC")
	s.expect(revoked, "+OK\r\n+OK\r\n"+noAuth+noAuth, "AUTH app old", "SELECT 3", "INCR n", "GET n")
	s.expect(kept, "$1\r\n2\r\n", "GET n")

	s.expect(revoked, "+OK\r\n+OK\r\n+QUEUED\r\n", "SELECT 0", "MULTI", "SET here 1", "EXEC")
	s.local.srv.ReadsFailed(s.local.rep.ticket + 1)
	s.expect(revoked, "-"+string(errDiscarded+errMasterDown)+"\r\n")
	if len(s.local.rep.proposed) > 0 {
		t.Error("an unconfirmed session has proposed a write to the node's own shard")
	}
}

// A lagging node admits a write according to outdated permissions. The change of the user precedes the write in the
// log, so the write must be refused when it is applied.
func TestWriteAtLaggingNodeIsCheckedAgainstCurrentACL(t *testing.T) {
	large := strings.Repeat("x", 2*batchMaxDefault)
	for name, test := range map[string]struct {
		requests []string
		want     string // the last reply
	}{
		"command":        {[]string{"SET k 1"}, "-NOPERM"},
		"series":         {[]string{"SET k 1", "SET k 2", "SET k 3"}, "-NOPERM"},
		"blob":           {[]string{"SET k " + large[:200<<10]}, "-NOPERM"},
		"large command":  {[]string{"SET k " + large}, "-NOPERM"},
		"script":         {[]string{"EVAL return(redis.call('set','k',1)) 0"}, "-ERR ACL failure in script"},
		"transaction":    {[]string{"MULTI", "SET k 1", "EXEC"}, "-" + string(errDiscarded) + "NOPERM"},
		"session step":   {[]string{"MULTI", "INCR k", "PUBLISH c m", "EXEC"}, "-" + string(errDiscarded) + "NOPERM"},
		"blocking":       {[]string{"BLPOP k 0"}, "-NOPERM"},
		"change of user": {[]string{"ACL SETUSER intruder on"}, "-NOPERM"},
		"shared script":  {[]string{"SCRIPT FLUSH"}, "-NOPERM"},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHarness(t)
			admin, c := h.dial(), h.dial()
			admin.expect("+OK\r\n", "ACL", "SETUSER", "app", "on", "nopass", "~*", "&*", "+@all")
			c.expect("+OK\r\n", "AUTH", "app", "any")
			h.rep.completesAtOnce = false
			for _, request := range test.requests {
				c.send(strings.Fields(request)...)
			}
			h.runUntilIdle(c)

			var change engine.BatchWriter
			change.SetUser("app", nil, strings.Fields("-set -blpop -publish -acl -script"))
			h.rep.index++
			if err := h.rep.eng.Apply(h.rep.entry(change.Bytes()), h.srv.Foreign()); err != nil {
				t.Fatal(err)
			}
			h.rep.completesAtOnce = true
			h.runUntilIdle(c)

			replies := strings.Split(strings.TrimSpace(c.takeOutput()), "\r\n")
			if len(replies) != len(test.requests) || !strings.HasPrefix(replies[len(replies)-1], test.want) {
				t.Errorf("the replies are %q, want %d that end with %s", replies, len(test.requests), test.want)
			}
			admin.expect(":0\r\n", "EXISTS", "k")
			if h.rep.eng.User("intruder") != nil {
				t.Error("the refused request has created a user")
			}
			if log := admin.do("ACL", "LOG"); name != "script" && !strings.Contains(log, "\r\napp\r\n") {
				t.Errorf("ACL LOG lacks the refusal: %q", log)
			}
		})
	}
}

// Round 1 starts when the connection is accepted, and round 2 when the request arrives.
func TestFirstRequestWaitsForExactlyItsOwnRound(t *testing.T) {
	h := newHarness(t)
	h.rep.completesAtOnce, h.withholdsProofs = false, true
	sock := newSocket()
	c := &testConn{Conn: h.srv.Accept(sock, Standalone), h: h, sock: sock}
	h.rep.ticket++
	c.do("GET", "k")
	h.rep.ticket++
	h.dial().do("GET", "k") // This read waits for round 3, and must not hide the earlier ticket.

	h.srv.ReadsReady(1)
	h.runUntilIdle(c)
	if got := c.takeOutput(); got != "" || c.loginState != loginConfirmed {
		t.Fatalf("after the round of the login, the reply is %q and the login's state is %d", got, c.loginState)
	}
	h.srv.ReadsReady(2)
	h.runUntilIdle(c)
	if got := c.takeOutput(); got != "$-1\r\n" {
		t.Errorf("after its own round, GET replies %q", got)
	}
}
