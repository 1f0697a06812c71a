package resp

import (
	"slices"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/nodestatus"
)

// newClusterModeHarness returns a harness for cluster-mode clients. The node is a follower of node 1, until a test
// clears h.rep.isFollower.
func newClusterModeHarness(t *testing.T) *harness {
	h := newHarness(t, "--bind", "10.0.0.2", "--cluster-client-port", "7001")
	h.listenerMode = Cluster
	h.rep.isFollower = true
	leader, here := strings.Repeat("a", 40), strings.Repeat("b", 40)
	h.rep.status = Status{NodeID: here, ClusterID: strings.Repeat("c", 40), Number: 2,
		Groups: []nodestatus.Group{{Group: 1, Leader: 1, Term: 7, Commit: 50, Members: []nodestatus.Member{
			{ID: here, Number: 2, Host: "10.0.0.2", Port: 6379, BusPort: 16379, Active: true},
			{ID: leader, Number: 1, Host: "10.0.0.1", Port: 6379, BusPort: 16379, ClusterPort: 7000,
				Active: true, Serves: true},
			{ID: strings.Repeat("d", 40), Number: 3, Host: "10.0.0.3", Port: 6379, BusPort: 16379, ClusterPort: 7000},
			// This node has no port for cluster-mode clients.
			{ID: strings.Repeat("e", 40), Number: 4, Host: "10.0.0.4", Port: 6379, BusPort: 16379, Active: true},
		}}}}
	return h
}

func TestClusterClientIsSentToTheLeader(t *testing.T) {
	h := newClusterModeHarness(t)
	c := h.dial()
	c.expect("-MOVED 15495 10.0.0.1:7000\r\n", "SET", "a", "1")
	c.expect("-MOVED 3300 10.0.0.1:7000\r\n", "MGET", "x{b}", "a")
	c.expect(":3300\r\n", "CLUSTER", "KEYSLOT", "a{b}c{d}")
	c.expect(":2617\r\n", "CLUSTER", "KEYSLOT", "{}c")
	c.expect(":1\r\n", "EVAL", "return 1", "0")
	c.expect("-ERR SELECT is not allowed in cluster mode\r\n", "SELECT", "1")
	c.expect("+OK\r\n", "SELECT", "0")
	c.expect("-ERR SWAPDB is not allowed in cluster mode\r\n", "SWAPDB", "0", "1")

	c.expect("+OK\r\n", "READONLY")
	c.expect("$-1\r\n", "GET", "a")
	c.expect("-MOVED 15495 10.0.0.1:7000\r\n", "SET", "a", "1")
	c.expect("-MOVED 15495 10.0.0.1:7000\r\n", "BLPOP", "a", "1")
	c.expect("+OK\r\n", "READWRITE")
	c.expect("-MOVED 15495 10.0.0.1:7000\r\n", "GET", "a")

	c.expect("+OK\r\n", "MULTI")
	c.expect("-MOVED 15495 10.0.0.1:7000\r\n", "GET", "a")
	c.expect("-EXECABORT Transaction discarded because of previous errors.\r\n", "EXEC")

	h.rep.isFollower = false
	c.expect("+OK\r\n", "MSET", "a", "1", "b", "2") // The keys may be in different hash slots.
	c.expect("-ERR Copying to another database is not allowed in cluster mode\r\n", "COPY", "a", "c",
		"REPLACE", "DB", "1")
	c.expect(":1\r\n", "COPY", "a", "c", "DB", "0")
}

// The expected replies have the format of Redis 7.0. The leader appears as a master, and the followers as its replicas.
func TestClusterTopologyRepliesMatchRedis(t *testing.T) {
	h := newClusterModeHarness(t)
	c := h.dial()
	a, b, d := strings.Repeat("a", 40), strings.Repeat("b", 40), strings.Repeat("d", 40)
	for _, test := range []struct{ ask, want string }{
		{"CLUSTER SLOTS",
			"*1 *4 :0 :16383 *4 $8 10.0.0.1 :7000 $40 " + a + " *0 *4 $8 10.0.0.2 :7001 $40 " + b + " *0 "},
		{"CLUSTER MYID", "$40 " + b + " "},
		{"CLUSTER MYSHARDID", "$40 " + strings.Repeat("c", 40) + " "},
		{"CLUSTER REPLICAS " + a, "*2 $130 " + b + " 10.0.0.2:7001@16379 myself,slave " + a + " 0 0 7 connected " +
			"$131 " + d + " 10.0.0.3:7000@16379 slave,fail " + a + " 0 0 7 disconnected "},
		{"CLUSTER REPLICAS " + b, "-ERR The specified node is not a master "},
		{"CLUSTER REPLICAS x", "-ERR Unknown node x "},
		{"ROLE", "*5 $5 slave $8 10.0.0.1 :7000 $9 connected :50 "},
		{"CLUSTER ADDSLOTS 1", "-" + string(errSlots) + " "},
	} {
		if got := strings.ReplaceAll(c.do(strings.Fields(test.ask)...), "\r\n", " "); got != test.want {
			t.Errorf("%s:\n%q\nwant\n%q", test.ask, got, test.want)
		}
	}
	for ask, want := range map[string][]string{
		"CLUSTER NODES": {a + " 10.0.0.1:7000@16379 master - 0 0 7 connected 0-16383\n", " myself,slave "},
		"CLUSTER SHARDS": {"role\r\n$6\r\nmaster", "role\r\n$7\r\nreplica", "health\r\n$4\r\nfail",
			"replication-offset\r\n:50"},
		"CLUSTER INFO":     {"cluster_state:ok\r\n", "cluster_known_nodes:3\r\n"},
		"INFO replication": {"role:slave\r\nmaster_host:10.0.0.1\r\nmaster_port:7000\r\n"},
		"INFO cluster":     {"cluster_enabled:1\r\n"},
		"HELLO 3":          {"cluster\r\n$4\r\nrole\r\n$7\r\nreplica"},
	} {
		got := c.do(strings.Fields(ask)...)
		for _, part := range want {
			if !strings.Contains(got, part) {
				t.Errorf("%s: no %q in %q", ask, part, got)
			}
		}
	}
	h.listenerMode = Standalone
	plain := h.dial()
	plain.expect("-"+string(errNoCluster)+"\r\n", "CLUSTER", "SLOTS")
	plain.expect("+OK\r\n", "SET", "a", "1")
}

// fixedShards is a stub topology whose list of shards the test sets.
type fixedShards struct {
	*stubShards
	list []Shard
}

func (s fixedShards) All() []Shard { return slices.Clone(s.list) }

// An unpartitioned database 0 is on one shard, which owns all hash slots. The nodes of the other shards appear as
// replicas without a master, so that a client which asks every master sees each key once.
func TestShardOfDatabase0OwnsAllSlots(t *testing.T) {
	h := newClusterModeHarness(t)
	id := func(digit string) string { return strings.Repeat(digit, 40) }
	here := h.rep.status.Groups[0].Members
	h.rep.status.Groups = append(h.rep.status.Groups, nodestatus.Group{Group: 0, Term: 5})
	h.rep.placement.Own = 2
	h.srv.topology.shards = fixedShards{&stubShards{}, []Shard{{Number: 1, Members: []nodestatus.Member{
		{ID: id("1"), Number: 11, Host: "10.0.1.1", ClusterPort: 7000, BusPort: 16379, Active: true, Serves: true},
		{ID: id("2"), Number: 12, Host: "10.0.1.2", ClusterPort: 7000, BusPort: 16379, Active: true,
			Serves: true, Leads: true},
		// This former leader has failed.
		{ID: id("3"), Number: 13, Host: "10.0.1.3", ClusterPort: 7000, BusPort: 16379, Leads: true},
	}}, {Number: 2, Members: here}}}
	c := h.dial()
	c.expect("-MOVED 15495 10.0.1.2:7000\r\n", "GET", "a")
	c.expect("+OK\r\n", "READONLY")
	c.expect("-MOVED 15495 10.0.1.2:7000\r\n", "GET", "a") // This node's shard has no copy of the key.
	leader := &h.srv.topology.shards.All()[0].Members[1]
	leader.Leads = false
	c.expect("$-1\r\n", "GET", "a") // Without a leader to redirect to, this node handles the request.
	leader.Leads = true
	h.rep.placement.Moving[0] = true
	c.expect("$-1\r\n", "GET", "a") // Other nodes may not know the new owner yet, so there is no redirect.
	h.rep.placement.Moving[0] = false
	words := func(ask string) string { return strings.ReplaceAll(c.do(strings.Fields(ask)...), "\r\n", " ") }
	if got := words("CLUSTER SLOTS"); !strings.HasPrefix(got, "*1 *4 :0 :16383 *4 $8 10.0.1.2 :7000 ") ||
		strings.Contains(got, "10.0.0.") {
		t.Errorf("CLUSTER SLOTS: %s", got)
	}
	if got, want := words("CLUSTER NODES"), id("2")+` 10.0.1.2:7000@16379 master - 0 0 5 connected 0-16383
`+id("1")+` 10.0.1.1:7000@16379 slave `+id("2")+` 0 0 5 connected
`+id("3")+` 10.0.1.3:7000@16379 slave,fail `+id("2")+` 0 0 5 disconnected
`+id("a")+` 10.0.0.1:7000@16379 slave - 0 0 5 connected
`+id("b")+` 10.0.0.2:7001@16379 myself,slave - 0 0 5 connected
`+id("d")+` 10.0.0.3:7000@16379 slave,fail - 0 0 5 disconnected
`; !strings.HasSuffix(got, want+" ") {
		t.Errorf("CLUSTER NODES:\n%s\nwant\n%s", got, want)
	}
	if got := words("CLUSTER SHARDS"); strings.Count(got, "$5 slots *2 :0 :16383 ") != 1 ||
		strings.Contains(got, "10.0.0.") || strings.Count(got, "$6 master ") != 1 {
		t.Errorf("CLUSTER SHARDS: %s", got)
	}
	c.expect("-ERR The specified node is not a master\r\n", "CLUSTER", "REPLICAS", id("a"))
	h.rep.isFollower = false
	if got := words("ROLE"); !strings.HasPrefix(got, "*5 $5 slave $8 10.0.1.2 :7000 ") {
		t.Errorf("ROLE at the leader of a shard without database 0: %s", got)
	}
	h.rep.isFollower = true
	if got := words("CLUSTER INFO"); !strings.Contains(got, "cluster_known_nodes:6 cluster_size:1 ") {
		t.Errorf("CLUSTER INFO: %s", got)
	}
	c.expect("$40\r\n"+id("c")[:36]+"cccd\r\n", "CLUSTER", "MYSHARDID")
	h.rep.placement.Of[0] = 2
	c.expect(":0\r\n", "DEL", "a") // The leader has only just changed, so there is no redirect yet.
	h.now.Mono += leaderSettleTime
	c.expect("-MOVED 15495 10.0.0.1:7000\r\n", "SET", "a", "1")
	c.expect("$-1\r\n", "GET", "a")
	if got := words("CLUSTER NODES"); strings.Count(got, " 0-16383") != 1 ||
		!strings.Contains(got, "10.0.0.1:7000@16379 master - 0 0 5 connected 0-16383") {
		t.Errorf("after database 0 has moved: %s", got)
	}
}

// While no leader is known, every node accepts every command instead of redirecting it. A dropped write gets
// CLUSTERDOWN, after which cluster-mode clients wait and retry.
func TestClusterDoesNotRedirectWithoutLeader(t *testing.T) {
	h := newClusterModeHarness(t)
	h.rep.status.Groups[0].Leader = 0
	h.rep.isFollower, h.rep.completesAtOnce = false, false
	c := h.dial()
	c.expect("", "SET", "a", "1")
	h.rep.proposed[0].Failed(ErrDropped)
	h.turn()
	if got := c.takeOutput(); got != "-CLUSTERDOWN The cluster is down\r\n" {
		t.Errorf("got %q", got)
	}
	if got := c.do("CLUSTER", "SLOTS"); !strings.Contains(got, ":16383\r\n*4\r\n$8\r\n10.0.0.2\r\n") {
		t.Errorf("the first is %q", got)
	}
}

// Client libraries give up after a few redirects, and redirects to a failed leader would use them up quickly. The node
// therefore handles the write itself while the leader is unreachable.
func TestClusterWaitsForTheNextLeader(t *testing.T) {
	h := newClusterModeHarness(t)
	h.rep.status.Groups[0].Members[1].Active = false
	h.dial().expect("+OK\r\n", "SET", "a", "1")
}

// Cluster-mode clients parse everything before the last colon as the host, and do not understand brackets.
func TestMovedOmitsIPv6Brackets(t *testing.T) {
	h := newClusterModeHarness(t)
	h.rep.status.Groups[0].Members[1].Host = "fd00::1"
	h.dial().expect("-MOVED 15495 fd00::1:7000\r\n", "SET", "a", "1")
}

// A client that connects with TLS is redirected to a TLS port, and a plaintext client to a plaintext port. The two
// nodes use different port numbers, as nodes on one machine do.
func TestAdvertisedPortMatchesClientTLSMode(t *testing.T) {
	for _, test := range []struct {
		peersTLS, local, moved string
		leader                 int // the port that the leader announces to the other nodes
		face                   ListenerMode
	}{
		{"no", "10.0.0.2:7002", "7001", 7001, Cluster},
		{"no", "10.0.0.2:7102", "7101", 7001, Cluster},
		{"yes", "10.0.0.2:7002", "7001", 7101, Cluster},
		{"yes", "10.0.0.2:7102", "7101", 7101, Cluster},
		{"no", "10.0.0.2:26379", "7001", 7001, Sentinel},
		{"yes", "10.0.0.2:26379", "7001", 7101, Sentinel},
	} {
		h := newHarness(t, "--bind", "10.0.0.2", "--port", "7002", "--tls-port", "7102", "--cluster-enabled", "yes",
			"--sentinel-port", "26379", "--tls-cluster", test.peersTLS)
		h.listenerMode = test.face
		h.rep.isFollower = true
		h.rep.status = Status{NodeID: strings.Repeat("b", 40), Number: 2,
			Groups: []nodestatus.Group{{Group: 1, Leader: 1, Members: []nodestatus.Member{
				{ID: strings.Repeat("a", 40), Number: 1, Host: "10.0.0.1", Port: test.leader,
					ClusterPort: test.leader, Active: true},
				// This node has no port for cluster-mode clients.
				{ID: strings.Repeat("c", 40), Number: 3, Host: "10.0.0.3", Port: 7003, Active: true},
			}}}}
		c := h.dial()
		c.sock.local = test.local
		ask := []string{"SET", "a", "1"}
		want := "-MOVED 15495 10.0.0.1:" + test.moved + "\r\n"
		if test.face == Sentinel {
			ask = []string{"SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster"}
			want = "*2\r\n$8\r\n10.0.0.1\r\n$4\r\n" + test.moved + "\r\n"
		}
		c.expect(want, ask...)
		if test.face == Cluster {
			if got := c.do("CLUSTER", "NODES"); strings.Contains(got, "10.0.0.3") {
				t.Errorf("%v: shows a node without such a port: %q", test, got)
			}
		}
	}
}

// Behind NAT, clients reach only the announced ports, also with the kind of connection that the nodes do not use among
// themselves.
func TestAnnouncedPortsApplyToBothTLSModes(t *testing.T) {
	for _, test := range []struct {
		peersTLS, local, ask, want string
		leader                     int // the port that the leader announces to the other nodes
		mode                       ListenerMode
	}{
		{"no", "10.0.0.2:6380", "GET a", "10.0.0.1:31001\r\n", 30001, Cluster},
		{"yes", "10.0.0.2:6379", "GET a", "10.0.0.1:30001\r\n", 31001, Cluster},
		{"yes", "10.0.0.2:26379", "SENTINEL GET-MASTER-ADDR-BY-NAME mymaster", "\n30001\r\n", 31001, Sentinel},
	} {
		h := newHarness(t, "--bind", "10.0.0.2", "--port", "6379", "--tls-port", "6380", "--cluster-enabled", "yes",
			"--cluster-announce-port", "30002", "--cluster-announce-tls-port", "31002", "--tls-cluster", test.peersTLS)
		h.listenerMode = test.mode
		h.rep.isFollower = true
		leader := nodestatus.Member{
			Number: 1, Host: "10.0.0.1", Port: test.leader, ClusterPort: test.leader, Active: true,
		}
		h.rep.status = Status{Number: 2,
			Groups: []nodestatus.Group{{Group: 1, Leader: 1, Members: []nodestatus.Member{leader}}}}
		c := h.dial()
		c.sock.local = test.local
		if got := c.do(strings.Fields(test.ask)...); !strings.HasSuffix(got, test.want) {
			t.Errorf("%+v: got %q", test, got)
		}
	}
}
