package resp

import (
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/nodestatus"
)

// The expected replies have the format of Redis Sentinel 7.0.
func TestSentinelRepliesMatchRedisFormat(t *testing.T) {
	h := newHarness(t, "--bind", "10.0.0.2", "--sentinel-port", "26380", "--sentinel-master-name", "shop")
	a, b := strings.Repeat("a", 40), strings.Repeat("b", 40)
	h.rep.status = Status{NodeID: b, Number: 2, Groups: []nodestatus.Group{{Group: 1, Leader: 1, Members: []nodestatus.Member{
		{ID: b, Number: 2, Host: "10.0.0.2", Port: 6379, Active: true},
		{ID: a, Number: 1, Host: "10.0.0.1", Port: 6379, SentinelPort: 26379, Active: true},
		{ID: strings.Repeat("c", 40), Number: 3, Host: "10.0.0.3", Port: 6379},
	}}}}
	h.listenerMode = Sentinel
	h.rep.isFollower = true
	c, listener := h.dial(), h.dial()
	for _, test := range []struct{ ask, want string }{
		{"SENTINEL GET-MASTER-ADDR-BY-NAME shop", "*2 $8 10.0.0.1 $4 6379 "},
		{"SENTINEL get-master-addr-by-name other", "*-1 "},
		{"SENTINEL MASTER other", "-ERR No such master with that name "},
		{"SENTINEL SENTINELS shop", "*1 *10 $4 name $40 " + a + " $2 ip $8 10.0.0.1 $4 port $5 26379 $5 runid $40 " +
			a + " $5 flags $8 sentinel "},
		{"SENTINEL CKQUORUM shop", "+OK 2 usable Sentinels. Quorum and failover authorization can be reached "},
		{"ROLE", "*2 $8 sentinel *1 $4 shop "},
		{"GET a", "-ERR unknown command 'GET', with args beginning with: 'a'  "},
	} {
		if got := strings.ReplaceAll(c.do(strings.Fields(test.ask)...), "\r\n", " "); got != test.want {
			t.Errorf("%s:\n%q\nwant\n%q", test.ask, got, test.want)
		}
	}
	if got := c.do("SENTINEL", "REPLICAS", "shop"); !strings.HasPrefix(got, "*1\r\n") ||
		!strings.Contains(got, "10.0.0.2:6379") {
		t.Errorf("replicas: %q", got)
	}

	listener.do("SUBSCRIBE", "+switch-master")
	h.turn()
	h.rep.status.Groups[0].Leader = 2
	h.rep.isFollower = false
	h.turn()
	if listener.sock.out.Len() > 0 {
		t.Error("the message comes before the logins that have waited for the election can finish")
	}
	h.now.Mono += switchDelay
	h.turn()
	if got, want := listener.takeOutput(), "*3 $7 message $14 +switch-master $32 shop 10.0.0.1 6379 10.0.0.2 6379 "; strings.ReplaceAll(got, "\r\n", " ") != want {
		t.Errorf("the subscriber got %q", got)
	}
	h.listenerMode = Standalone
	plain := h.dial()
	plain.expect("-ERR unknown command 'SENTINEL', with args beginning with: 'MASTERS' "+sentinelAdvice+"\r\n",
		"SENTINEL", "MASTERS")
	plain.expect("*0\r\n", "PUBSUB", "CHANNELS")
}

// The Rust client fred remembers only the Sentinels in the latest reply, so the reply must include Sentinels that are
// temporarily down.
func TestSentinelListsSentinelsThatAreDownLast(t *testing.T) {
	h := newHarness(t, "--bind", "10.0.0.2", "--sentinel-port", "26379")
	h.rep.status = Status{NodeID: "b", Number: 2, Groups: []nodestatus.Group{{Group: 1, Leader: 2, Members: []nodestatus.Member{
		{ID: "a", Number: 1, Host: "10.0.0.1", Port: 6379, SentinelPort: 26379},
		{ID: "b", Number: 2, Host: "10.0.0.2", Port: 6379, SentinelPort: 26379, Active: true},
		{ID: "c", Number: 3, Host: "10.0.0.3", Port: 6379, SentinelPort: 26379, Active: true},
	}}}}
	h.listenerMode = Sentinel

	got := strings.ReplaceAll(h.dial().do("SENTINEL", "SENTINELS", "mymaster"), "\r\n", " ")
	want := "*2 " +
		"*10 $4 name $1 c $2 ip $8 10.0.0.3 $4 port $5 26379 $5 runid $1 c $5 flags $8 sentinel " +
		"*10 $4 name $1 a $2 ip $8 10.0.0.1 $4 port $5 26379 $5 runid $1 a $5 flags $15 s_down,sentinel "
	if got != want {
		t.Errorf("got\n%q\nwant\n%q", got, want)
	}

	// With min_other_sentinels=2, redis-py must still accept the master after one of three nodes has failed.
	if got := h.dial().do("SENTINEL", "MASTERS"); !strings.Contains(got, "num-other-sentinels\r\n$1\r\n2\r\n") {
		t.Errorf("the master's entry does not count two other Sentinels: %q", got)
	}
	if got := h.dial().do("INFO", "sentinel"); !strings.Contains(got, ",sentinels=3\r\n") {
		t.Errorf("INFO does not count three Sentinels: %q", got)
	}
}

// The PHP client Predis checks the ROLE of a replica that Sentinel lists before it reads from that replica.
func TestRoleAgreesWithSentinel(t *testing.T) {
	for _, test := range []struct {
		leader       uint64
		sentinelPort int
		want         string
	}{
		{1, 26379, "*5 $5 slave $8 10.0.0.1 :6379 $9 connected "},
		{2, 26379, "*3 $6 master "},
		{1, 0, "*3 $6 master "},
	} {
		h := newHarness(t, "--bind", "10.0.0.2")
		a, b := strings.Repeat("a", 40), strings.Repeat("b", 40)
		members := []nodestatus.Member{
			{ID: b, Number: 2, Host: "10.0.0.2", Port: 6379, Active: true},
			{ID: a, Number: 1, Host: "10.0.0.1", Port: 6379, SentinelPort: test.sentinelPort, Active: true},
		}
		h.rep.status = Status{NodeID: b, Number: 2,
			Groups: []nodestatus.Group{{Group: 1, Leader: test.leader, Members: members}}}
		h.rep.isFollower = test.leader != 2
		c := h.dial()
		if got := strings.ReplaceAll(c.do("ROLE"), "\r\n", " "); !strings.HasPrefix(got, test.want) {
			t.Errorf("%+v: ROLE replies %q", test, got)
		}
		if got := c.do("INFO", "replication"); !strings.Contains(got, "role:master") {
			t.Errorf("%+v: standalone clients would refuse to write after %q", test, got)
		}
	}
}

// Most Redis Sentinel deployments have no password, so clients send credentials only to the data port.
func TestSentinelNeedsNoPassword(t *testing.T) {
	h := newHarness(t, "--sentinel-port", "26379", "--requirepass", "secret")
	h.listenerMode = Sentinel
	c, user := h.dial(), h.dial()
	where := "*2\r\n$9\r\n127.0.0.1\r\n$4\r\n6379\r\n"
	c.expect(where, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster")
	c.expect("+OK\r\n", "CLIENT", "SETINFO", "LIB-NAME", "redis-py")
	for _, ask := range []string{"ACL LIST", "CLIENT LIST", "CLIENT KILL ID 1", "INFO", "COMMAND",
		"CLIENT TRACKING ON"} {
		c.expect("-"+string(errNoAuth)+"\r\n", strings.Fields(ask)...)
	}
	if got := c.do("HELLO", "3"); !strings.Contains(got, "sentinel") {
		t.Errorf("HELLO 3: %q", got)
	}
	c.expect("-"+string(errNoAuth)+"\r\n", "INFO")
	c.expect(">3\r\n$9\r\nsubscribe\r\n$14\r\n+switch-master\r\n:1\r\n", "SUBSCRIBE", "+switch-master")
	for i := 0; i < 10 && !c.sock.closed; i++ {
		c.do("SUBSCRIBE", strings.Repeat("x", 10000)+strings.Repeat("y", i))
	}
	if !c.sock.closed {
		t.Error("a client without a password may hold as much memory as it likes")
	}

	user.expect("+OK\r\n", "AUTH", "secret")
	user.expect("+OK\r\n", "ACL", "SETUSER", "few", "on", ">x", "+get", "~*")
	user.expect("+OK\r\n", "AUTH", "few", "x")
	user.expect(where, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster")
	user.expect("-NOPERM User few has no permissions to run the 'client|list' command\r\n", "CLIENT", "LIST")
	user.expect("*3\r\n$9\r\nsubscribe\r\n$14\r\n+switch-master\r\n:1\r\n", "SUBSCRIBE", "+switch-master")

	h.listenerMode = Standalone
	h.dial().expect("-"+string(errNoAuth)+"\r\n", "PING")
	h.dial().expect("-"+string(errNoAuth)+"\r\n", "SUBSCRIBE", "a")
}

// A client can subscribe on the Sentinel port without a password. If the names of old channels were kept, such a client
// could use unbounded memory.
func TestSentinelForgetsSubscriptionsThatHaveEnded(t *testing.T) {
	h := newHarness(t)
	h.listenerMode = Sentinel
	c := h.dial()
	c.do("SUBSCRIBE", "channel")
	c.do("UNSUBSCRIBE")
	if h.srv.sentinel.hub.HasNews() {
		t.Error("the name of the channel is kept")
	}
}

// The Sentinel channels need no permission, so a change of the users must not disconnect their subscribers.
func TestSentinelSubscriberSurvivesChangesOfUsers(t *testing.T) {
	h := newHarness(t, "--sentinel-port", "26379")
	admin := h.dial()
	admin.expect("+OK\r\n", "ACL", "SETUSER", "app", "on", ">x", "+@all", "~*", "resetchannels")
	h.listenerMode = Sentinel
	anonymous, limited := h.dial(), h.dial()
	limited.expect("+OK\r\n", "AUTH", "app", "x")
	for _, c := range []*testConn{anonymous, limited} {
		c.expect("*3\r\n$9\r\nsubscribe\r\n$14\r\n+switch-master\r\n:1\r\n", "SUBSCRIBE", "+switch-master")
	}

	admin.expect("+OK\r\n", "ACL", "SETUSER", "default", "resetchannels")
	h.turn()
	if anonymous.sock.closed || limited.sock.closed {
		t.Errorf("closed: the anonymous subscriber %v, the limited user %v", anonymous.sock.closed, limited.sock.closed)
	}
}
