package resp

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/nodestatus"
	"github.com/laurocaetano/foxtail/engine"
)

// outcome returns the first word of each reply that the client has received, followed by "end" if the connection has
// ended. It works only for single-line replies.
func (c *testConn) outcome() string {
	var words []string
	for line := range strings.Lines(c.takeOutput()) {
		words = append(words, strings.Fields(line)[0])
	}
	if c.sock.isWriteClosed || c.sock.closed {
		words = append(words, "end")
	}
	return strings.Join(words, " ")
}

func (c *testConn) expectOutcome(want string) {
	c.h.t.Helper()
	if got := c.outcome(); got != want {
		c.h.t.Errorf("the outcome is %q, want %q", got, want)
	}
}

func (n *observedNode) dialAsRedisPy(face ListenerMode) *testConn {
	c := n.client(face)
	c.expect("+OK\r\n", "CLIENT", "SETINFO", "LIB-NAME", "redis-py")
	return c
}

// failReads fails the read rounds that the requests sent so far wait for.
func (n *observedNode) failReads() {
	n.advance(20 * time.Millisecond)
	n.rep.ticket++
	n.srv.ReadsFailed(n.rep.ticket)
	n.advance(20 * time.Millisecond)
}

// newLongCutOffNode returns a node that has lost its quorum, and has already closed its clients once.
func newLongCutOffNode(t *testing.T, flags ...string) *observedNode {
	n := newServingNode(t, flags...)
	n.cutOff()
	n.advance(5 * time.Second)
	return n
}

func (n *observedNode) regainQuorum() {
	n.rep.isResponsive, n.rep.progress.HearsLeader = true, true
	n.advance(5 * time.Second)
}

// In an outage, the server must not run later requests after it has refused a command that changes the session, such as
// SELECT. Every such command must therefore have the flag setsUpConn.
func TestCommandsThatChangeTheSessionAreMarkedAsSetup(t *testing.T) {
	newHarness(t).srv.table.each(func(cmd *command) {
		lasts := cmd.outlastsRequest || cmd.row.Flags&(repliesByPush|selectsDB) != 0 || cmd.row.Flags&engine.NoAuth != 0
		// No request follows QUIT or a refused SYNC. FOXTAIL WHO has the flag NoAuth, but does not change the session.
		if lasts && !cmd.setsUpConn && !slices.Contains([]string{"quit", "sync", "psync", "foxtail|who"}, cmd.name) {
			t.Errorf("%s is not marked as setting up its connection", cmd.name)
		}
	})
}

func TestRefusedSetupEndsTheConnection(t *testing.T) {
	for line, want := range map[string]string{
		"SUBSCRIBE news":       "+OK end",
		"PSUBSCRIBE n*":        "+OK end",
		"SSUBSCRIBE news":      "+OK end",
		"CLIENT TRACKING ON":   "+OK end",
		"MONITOR":              "+OK end",
		"HIMPORT PREPARE s f":  "+OK end",
		"AUTH app p":           "+OK -MASTERDOWN end",
		"HELLO 3 AUTH app p":   "+OK -MASTERDOWN end",
		"SUBSCRIBE":            "+OK -ERR +OK",
		"SELECT 1000":          "+OK -ERR +OK",
		"CLIENT SETNAME early": "+OK +OK +OK",
	} {
		t.Run(line, func(t *testing.T) {
			n := newLongCutOffNode(t)
			c := n.client(Standalone)
			n.srv.authorizer.logInAnonymously(c.Conn)
			c.sendLines("SELECT 1", line, "SELECT 2")
			n.failReads()
			c.expectOutcome(want)
			n.advance(time.Second)
			if c.sock.closed != strings.HasSuffix(want, "end") {
				t.Errorf("the socket is closed: %v", c.sock.closed)
			}
		})
	}
}

func TestRefusedSetupEndsTheConnectionAtTheClusterPort(t *testing.T) {
	n := newLongCutOffNode(t, "--cluster-client-port", "7000")
	c := n.client(Cluster)
	c.sendLines("SUBSCRIBE news", "SELECT 0")
	n.failReads()
	c.expectOutcome("-CLUSTERDOWN end")
}

// SUBSCRIBE is refused behind a write that may have been applied. Every request must get a reply before the connection
// closes, because a client that misses a reply would repeat the whole pipeline.
func TestRefusedSetupBehindAWriteAnswersTheWholePipeline(t *testing.T) {
	n := newServingNode(t)
	c := n.client(Standalone)
	n.cutOff()
	c.sendLines("INCR n", "SUBSCRIBE news", "INCR n", "SUBSCRIBE news")
	n.failReads()
	n.rep.GiveUp()
	n.failReads()
	c.expectOutcome("-UNCERTAIN -MASTERDOWN -MASTERDOWN -MASTERDOWN end")
}

func TestRequestsBehindARefusedSetupAreRefusedUntilItIsRepeated(t *testing.T) {
	for line, reply := range map[string]string{
		"AUTH app p": "+OK", "HELLO 2 AUTH app p": "*", "CLIENT TRACKING ON BCAST": "+OK",
	} {
		t.Run(line, func(t *testing.T) {
			n := newLongCutOffNode(t, "--close-clients-when-unavailable", "no")
			c, reset := n.client(Standalone), n.client(Standalone)
			c.sendLines(line, "SELECT 1")
			reset.sendLines(line)
			n.failReads()
			c.expectOutcome("-MASTERDOWN -MASTERDOWN")
			(&shardPair{t: t}).apply(n.harness, setAppUser("on", hashRule("p"), "~*", "+@all"))
			n.regainQuorum()
			c.sendLines("SET k 1", "SET k 1", "ONCE NEW", "MULTI", "PING")
			reset.sendLines("RESET", "INCR m")
			n.advance(100 * time.Millisecond)
			c.expectOutcome("-MASTERDOWN -MASTERDOWN -MASTERDOWN -MASTERDOWN -MASTERDOWN")
			reset.expectOutcome("-MASTERDOWN +RESET :1")
			c.sendLines(line, "EXISTS k")
			n.advance(100 * time.Millisecond)
			if got := c.takeOutput(); !strings.HasPrefix(got, reply) || !strings.HasSuffix(got, ":0\r\n") {
				t.Errorf("after the command is repeated, the replies are %q", got)
			}
		})
	}
}

// A loading node must not tell a client that no password is set, because the password may be in the part of the log
// that the node has not applied yet.
func TestLoadingNodeDoesNotClaimToHaveNoPassword(t *testing.T) {
	for _, row := range []struct {
		state         string
		nodeID        string
		number        uint64
		login, remote string
	}{
		{"reads its log", "", 0, "end", ""},
		{"catches up", "a", 1, "-LOADING end", "-LOADING"},
		{"belongs to no cluster", "a", 0, "-LOADING end", "-DENIED"},
	} {
		t.Run(row.state, func(t *testing.T) {
			h := newHarness(t)
			h.srv.SetLoading(true)
			h.rep.status.NodeID = row.nodeID
			h.rep.status.Number = row.number
			for _, login := range []string{"AUTH p", "AUTH app p", "HELLO 3 AUTH default p"} {
				c := h.dial()
				c.sendLines(login, "SELECT 1")
				h.runUntilIdle(c)
				c.expectOutcome(row.login)
			}
			remote := newSocket()
			remote.remote = "192.0.2.1:40000"
			h.srv.Accept(remote, Standalone)
			if got, _, _ := strings.Cut(remote.out.String(), " "); got != row.remote || !remote.closed {
				t.Errorf("in protected mode, a remote client gets %q, want %q and a close", got, row.remote)
			}
		})
	}
}

func TestCloseTakesThePlaceOfAnErrorOnlyIfARetryIsSafe(t *testing.T) {
	const down = "-MASTERDOWN"
	for _, row := range []struct {
		pipeline       string
		fails          error // the outcome of the proposed writes
		library, other string
	}{
		{"GET k", nil, "end", down},
		{"SELECT 1, GET k, SELECT 2, INCR n", nil, "+OK end", "+OK " + down + " +OK " + down},
		{"INCR n", ErrDropped, "end", down},
		{"INCR n, INCR n, GET n", ErrDropped, "end", down + " " + down + " " + down},
		{"INCR n", ErrUncertain, "-UNCERTAIN", "-UNCERTAIN"},
		{"INCR n, GET n", ErrUncertain, "-UNCERTAIN " + down, "-UNCERTAIN " + down},
		{"EVAL return 0", ErrDropped, "end", down},
		{"EVAL return 0", ErrUncertain, "-UNCERTAIN", "-UNCERTAIN"},
		{"MULTI, INCR n, EXEC", ErrDropped, "+OK +QUEUED end", "+OK +QUEUED " + down},
		{"MULTI, BLPOP q 0, EXEC", ErrUncertain, "+OK +QUEUED -UNCERTAIN", "+OK +QUEUED -UNCERTAIN"},
		{"PUBLISH c m, GET k", nil, ":0 " + down, ":0 " + down},
		{"GET k, PUBLISH c m", nil, down + " :0", down + " :0"},
		{"BRPOP q 0", ErrDropped, "end", "end"},
		{"BRPOP q 0", ErrUncertain, "end", "end"},
		{"BLMOVE q w LEFT LEFT 0", ErrUncertain, "end", "end"},
		{"XREAD BLOCK 0 STREAMS s $", ErrUncertain, "end", "end"},
		{"INCR n, BRPOP q 0", ErrUncertain, "-UNCERTAIN -UNCERTAIN", "-UNCERTAIN -UNCERTAIN"},
		{"XREADGROUP GROUP g c STREAMS s >", ErrUncertain, "-UNCERTAIN", "-UNCERTAIN"},
		{"LOCK k 1000 BLOCK 0", ErrUncertain, "-UNCERTAIN", "-UNCERTAIN"},
	} {
		for kind, closes := range map[string]string{"library": "yes", "other": "yes", "directive": "no"} {
			t.Run(fmt.Sprintf("%s/%v/%s", row.pipeline, row.fails, kind), func(t *testing.T) {
				n := newServingNode(t, "--close-clients-when-unavailable", closes)
				// An empty entry tells the engine the feature level.
				(&shardPair{t: t}).apply(n.harness, func(*engine.BatchWriter) {})
				c := n.dialAsRedisPy(Standalone)
				want := row.library
				if kind != "library" {
					want = row.other
				}
				if kind == "other" {
					c.libName = ""
				}
				n.cutOff()
				c.sendLines(strings.Split(row.pipeline, ", ")...)
				n.failReads()
				for len(n.rep.proposed) > 0 {
					n.rep.failOldest(cmp.Or(row.fails, ErrDropped))
					n.advance(20 * time.Millisecond)
				}
				if kind == "directive" && want == "end" {
					want = map[error]string{ErrDropped: down, ErrUncertain: "-UNCERTAIN"}[row.fails]
				}
				c.expectOutcome(want)
				if n.srv.stats.Errors == 0 {
					t.Error("the error statistics do not count the failure")
				}
			})
		}
	}
}

func TestAppliedWriteKeepsOnlyItsOwnPipelineOpen(t *testing.T) {
	n := newServingNode(t)
	c := n.dialAsRedisPy(Standalone)
	n.cutOff()
	c.sendLines("INCR n")
	n.advance(20 * time.Millisecond)
	c.sendLines("GET n")
	n.advance(20 * time.Millisecond)
	if err := n.rep.applyOldest(); err != nil {
		t.Fatal(err)
	}
	n.failReads()
	c.expectOutcome(":1 -MASTERDOWN")
	c.sendLines("GET n")
	n.failReads()
	c.expectOutcome("end")
}

func TestPipelineThatArrivesInPartsCountsAsOneInAnOutage(t *testing.T) {
	const down, slow = "-MASTERDOWN", time.Second
	large := strings.Repeat("v", 6000)
	for _, row := range []struct {
		parts string // the answered parts, separated by |, in which * is a large argument
		gap   time.Duration
		last  string
		want  string
	}{
		{"INCR n, SET k *", 0, "GET n", down},
		{"INCR n, SET k *", slow, "GET n", down},
		{"INCR n, SET k * | EXISTS * | EXISTS *", slow, "GET n", down},
		{"INCR n, MULTI, GET n", slow, "EXEC", down},
		{"SET k *", 0, "GET n", down},
		{"SET k * | SET k *", 0, "GET n", down},

		// These are the complete requests and pipelines of workers, which need the close.
		{"INCR n, INCR n", 0, "GET n", "end"},
		{"INCR n, SET k * | INCR n", 0, "GET n", "end"},
		{"INCR n | MULTI | GET n", 0, "EXEC", "end"},
		{"SET k *", slow, "GET n", "end"},
		{"MULTI, INCR n, SET k *, EXEC", slow, "GET n", "end"},
		{"MULTI, SET k *, PUBLISH c m, EXEC", slow, "GET n", "end"},
	} {
		t.Run(fmt.Sprintf("%s/%v", row.parts, row.gap), func(t *testing.T) {
			n := newServingNode(t)
			c := n.dialAsRedisPy(Standalone)
			for part := range strings.SplitSeq(strings.ReplaceAll(row.parts, "*", large), " | ") {
				c.sendLines(strings.Split(part, ", ")...)
				n.advance(30*time.Millisecond + row.gap)
				if got := c.takeOutput(); got == "" || strings.Contains(got, "-") {
					t.Fatalf("the replies to a part are %q", got)
				}
			}

			n.cutOff()
			c.sendLines(row.last)
			n.failReads()
			c.expectOutcome(row.want)
		})
	}
}

// A worker stores several large jobs in quick succession, and acknowledges the first one much later.
func TestSeriesOfLargeWritesIsNoSlowPipeline(t *testing.T) {
	n := newServingNode(t)
	c := n.dialAsRedisPy(Standalone)
	for range 3 {
		c.sendLines("SET k " + strings.Repeat("v", 6000))
		n.advance(30 * time.Millisecond)
		c.expectOutcome("+OK")
	}
	n.advance(time.Second)

	n.cutOff()
	c.sendLines("GET k")
	n.failReads()
	c.expectOutcome("end")
}

// After a closed connection, redis-py fails the watched transaction, and the job queue RQ then retries instead of
// exiting. The fork valkey-py behaves the same way.
func TestOutageDisconnectsRedisPyThatWatchesKeys(t *testing.T) {
	for _, library := range []string{"redis-py", "valkey-py", "valkey-py(django-valkey_v1)"} {
		t.Run(library, func(t *testing.T) {
			n := newServingNode(t)
			c := n.client(Standalone)
			c.expect("+OK\r\n", "CLIENT", "SETINFO", "LIB-NAME", library)
			c.sendLines("WATCH k")
			n.advance(20 * time.Millisecond)
			c.expectOutcome("+OK")

			n.cutOff()
			c.sendLines("GET k")
			n.failReads()
			c.expectOutcome("end")
		})
	}
}

// If the server closed the connection, ioredis would repeat the read on a new connection without the WATCH, and its
// transaction could lose an update.
func TestOutageSendsErrorToIoredisThatWatchesKeys(t *testing.T) {
	n := newServingNode(t)
	c := n.client(Standalone)
	c.expect("+OK\r\n", "CLIENT", "SETINFO", "LIB-NAME", "ioredis")
	c.sendLines("WATCH k")
	n.advance(20 * time.Millisecond)
	c.expectOutcome("+OK")
	n.cutOff()
	c.sendLines("GET k")
	n.failReads()
	c.expectOutcome("-MASTERDOWN")
	c.sendLines("UNWATCH", "GET k")
	n.failReads()
	c.expectOutcome("+OK end")
}

func TestFoxtailClientGetsErrorsInsteadOfADisconnect(t *testing.T) {
	n := newLongCutOffNode(t)
	c := n.client(Standalone)
	n.srv.authorizer.logInAnonymously(c.Conn)
	c.sendLines("CLIENT SETINFO LIB-NAME foxtail", "GET k", "BRPOP q 0")
	n.failReads()
	c.expectOutcome("+OK -MASTERDOWN -MASTERDOWN")
}

func TestWriteInFlightBehindARefusalKeepsTheConnectionOpen(t *testing.T) {
	n := newServingNode(t)
	c := n.dialAsRedisPy(Standalone)
	n.cutOff()
	for range 2 {
		c.sendLines("INCR n")
		n.advance(20 * time.Millisecond)
	}
	n.rep.failOldest(ErrDropped)
	n.regainQuorum()
	c.expectOutcome("-MASTERDOWN :1")
}

func TestNodeWithoutQuorumDisconnectsClientLibraries(t *testing.T) {
	for _, row := range []struct {
		line string
		face ListenerMode
		want string
	}{
		{"PING", Standalone, "end"},
		{"PUBLISH c m", Standalone, "end"},
		{"ONCE NEW", Standalone, "end"},
		{"ACL SETUSER app", Standalone, "-MASTERDOWN"},
		{"PING", Cluster, "-MASTERDOWN"},
		{"BRPOP q 0", Cluster, "-CLUSTERDOWN"},
	} {
		t.Run(row.line+"/"+row.face.String(), func(t *testing.T) {
			n := newLongCutOffNode(t, "--cluster-client-port", "7000")
			c := n.dialAsRedisPy(row.face)
			n.srv.authorizer.logInAnonymously(c.Conn)
			c.sendLines(row.line)
			n.failReads()
			c.expectOutcome(row.want)
		})
	}
}

func TestBlockedClientIsDisconnectedWhenItsNodeIsMarkedAbsent(t *testing.T) {
	n := newServingNode(t)
	n.rep.origin = ownNode
	worker := n.client(Standalone)
	log := &shardPair{t: t}
	worker.sendLines("BRPOP q 0")
	n.advance(20 * time.Millisecond)
	n.rep.isResponsive = false
	n.rep.origin = otherNode
	log.apply(n.harness, func(b *engine.BatchWriter) { b.Absent(ownNode) })
	n.rep.unixMs += time.Minute.Milliseconds()
	log.apply(n.harness, func(*engine.BatchWriter) {})
	n.advance(20 * time.Millisecond)
	worker.expectOutcome("end")
}

// listedShards is a stub of Shards that returns a fixed list of shards.
type listedShards struct {
	Shards
	all []Shard
}

func (s listedShards) All() []Shard { return slices.Clone(s.all) }

func TestBrokenSessionDisconnectsBlockedClientOnlyIfTheRemoteShardServes(t *testing.T) {
	for serves, want := range map[bool]string{true: "end", false: "-UNCERTAIN"} {
		s := newShardPair(t)
		c := s.local.dial()
		s.expect(c, "+OK\r\n", "SELECT 3", "BRPOP q 0")
		other := Shard{Number: 2, Members: []nodestatus.Member{{Number: 5, Active: serves, Serves: serves}}}
		s.local.srv.topology.shards = listedShards{all: []Shard{other}}
		s.pipes[0].owner.Closed()
		s.local.srv.topology.shards = nil
		s.runTurns(c)
		c.expectOutcome(want)
	}
}

// A shard announces a missing database while a handover is late, and still serves its other databases.
func TestBrokenSessionDisconnectsBlockedClientIfTheRemoteShardOnlyLacksADatabase(t *testing.T) {
	for why, want := range map[cause]string{causeDatabaseMissing: "end", causeNoLeader: "-UNCERTAIN"} {
		s := newShardPair(t)
		c := s.local.dial()
		s.expect(c, "+OK\r\n", "SELECT 3", "BRPOP q 0")
		member := nodestatus.Member{Number: 5, Active: true,
			Serving: nodestatus.Serving{Reads: string(why), Writes: string(why)}}
		s.local.srv.topology.shards = listedShards{all: []Shard{{Number: 2, Members: []nodestatus.Member{member}}}}
		s.pipes[0].owner.Closed()
		s.local.srv.topology.shards = nil
		s.runTurns(c)
		c.expectOutcome(want)
	}
}

func TestRefusalOfAnotherNodeDisconnectsBlockedClientOnlyIfTheRemoteShardServes(t *testing.T) {
	for serves, want := range map[bool]string{true: "end", false: "-MASTERDOWN"} {
		s := newShardPair(t)
		c := s.local.dial()
		s.expect(c, "+OK\r\n", "SELECT 3", "BRPOP q 0")
		other := Shard{Number: 2, Members: []nodestatus.Member{{Number: 5, Active: serves, Serves: serves}}}
		s.local.srv.topology.shards = listedShards{all: []Shard{other}}
		s.pipes[0].in = append(s.pipes[0].in, "-"+errMasterDown+"\r\n"...)
		s.pipes[0].owner.Readable()
		s.local.srv.topology.shards = nil
		s.runTurns(c)
		c.expectOutcome(want)
	}
}

func TestNodeThatCatchesUpAfterItsStartIsLoading(t *testing.T) {
	n := newObservedNode(t)
	n.rep.progress.Behind, n.rep.progress.LeaderServes = true, true
	n.advance(5 * time.Second)
	c := n.dialAsRedisPy(Standalone)
	for _, line := range []string{"PING", "GET k", "BRPOP q 0"} {
		n.srv.authorizer.logInAnonymously(c.Conn)
		c.sendLines(line)
		n.failReads()
		c.expectOutcome("-LOADING")
	}
	if info := c.do("INFO", "persistence"); !strings.Contains(info, "\nloading:1\r") {
		t.Errorf("INFO lacks loading:1:\n%s", info)
	}
	n.regainQuorum()
	n.rep.isResponsive = false
	n.advance(2 * time.Second)
	n.expectState("-MASTERDOWN", "behind", "behind")
}

// Socket.IO exits on -LOADING, but reconnects after a close.
func TestStartingNodeSendsNoLoadingBeforeItDisconnects(t *testing.T) {
	n := newObservedNode(t)
	n.rep.progress.Behind, n.rep.progress.LeaderServes = true, true
	c := n.dialAsRedisPy(Standalone)
	n.advance(2 * time.Second)

	c.sendLines("GET k")
	n.advance(time.Second)
	n.failReads()

	c.expectOutcome("end")
}
