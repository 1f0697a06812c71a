package resp

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/engine"
)

// A Redis replica gets a full synchronization, and then the stream of later writes. A new connection can resume that
// stream at its offset.
func TestReplicaGetsFullSyncThenResumableStream(t *testing.T) {
	h := newHarness(t, "--timeout", "2")
	h.rep.status.Level = 2
	posts := make(chan func(), 16)
	h.srv.background = func(work, done func()) {
		go func() {
			work()
			posts <- done
		}()
	}
	replica, client, tool := h.dial(), h.dial(), h.dial()
	client.expect("+OK\r\n", "SET", "a", "1")
	tool.expect("+OK\r\n", "REPLCONF", "rdb-only", "1")
	file := tool.do("PSYNC", "?", "-1")
	for ; !tool.sock.closed; file += tool.takeOutput() {
		(<-posts)()
		h.runUntilIdle(tool)
	}
	if id, _ := h.rep.eng.FeedState(); id != "" ||
		!strings.HasPrefix(file, "+FULLRESYNC "+strings.Repeat("a", 40)+" ") || !strings.Contains(file, "REDIS0010") {
		t.Errorf("who wants only the file gets %q, and the feed is %q", file, id)
	}
	const library = "#!lua name=l\nredis.register_function('f', function() end)"
	client.do("FUNCTION", "LOAD", library)
	client.do("SET", "secret", "1")
	tool = h.dial() // This client acts like redis-cli --functions-rdb.
	tool.expect("-ERR Unsupported rdb-filter-only option: keys\r\n", "REPLCONF", "rdb-filter-only", "keys")
	tool.expect("+OK\r\n", "REPLCONF", "rdb-only", "1", "rdb-filter-only", "functions")
	for file = tool.do("SYNC"); !tool.sock.closed; file += tool.takeOutput() {
		(<-posts)()
		h.runUntilIdle(tool)
	}
	if !strings.Contains(file, library) || strings.Contains(file, "secret") {
		t.Errorf("who wants only the functions gets %q", file)
	}
	replica.expect("+OK\r\n", "REPLCONF", "listening-port", "7000", "capa", "eof", "capa", "psync2")
	got := replica.do("PSYNC", "?", "-1")
	for ; replica.replicaStream.state != replicaLoads; got += replica.takeOutput() {
		(<-posts)()
		h.runUntilIdle(replica)
	}
	var id, mark string
	if _, err := fmt.Sscanf(got, "+FULLRESYNC %s 0\r\n$EOF:%s\r\n", &id, &mark); err != nil ||
		!strings.Contains(got, "REDIS0010") || !strings.HasSuffix(got, mark) {
		t.Fatalf("PSYNC: %v %q", err, got)
	}

	client.expect("+OK\r\n", "SET", "b", "2")
	h.runUntilIdle(replica)
	if got := replica.takeOutput(); got != "" {
		t.Errorf("while it loads its copy, a replica gets %q", got)
	}
	const stream = "*2\r\n$6\r\nSELECT\r\n$1\r\n0\r\n*3\r\n$3\r\nSET\r\n$1\r\nb\r\n$1\r\n2\r\n"
	if got, want := replica.do("REPLCONF", "ACK", "0"), stream; got != want {
		t.Errorf("after it, it gets %q, want %q", got, want)
	}

	other := h.dial()
	if got := other.do("PSYNC", id, "3"); got != "+CONTINUE "+id+"\r\n"+stream[2:] {
		t.Errorf("another connection gets %q", got)
	}
	for range 5 {
		h.now.Mono += time.Second
		h.runUntilIdle(client, replica)
		client.do("PING")
	}
	if got := client.do("CLIENT", "LIST", "TYPE", "replica"); strings.Count(got, "flags=S") != 2 {
		t.Errorf("CLIENT LIST TYPE replica: %q", got)
	}
	if got := client.do("INFO", "replication"); !strings.Contains(got, "connected_slaves:2") ||
		!strings.Contains(got, "port=7000,state=online,offset=0") {
		t.Errorf("INFO replication: %q", got)
	}
}

// Only another node may take over a database. If an ordinary client could, the database would be left without an owner.
func TestOrdinaryClientCannotTakeOverADatabase(t *testing.T) {
	client := newHarness(t).dial()
	client.expect("-ERR DB index is out of range\r\n", "REPLCONF", "database", "3")
	client.expect("-ERR DB index is out of range\r\n", "REPLCONF", "leave", "3")
	client.expect("+OK\r\n", "REPLCONF", "capa", "eof")
}

// A node that is cut off from its own shard may have missed writes, so it must not send another shard a copy of a
// database.
func TestPartitionedNodeServesNoStaleDatabaseCopy(t *testing.T) {
	for _, isCutOff := range []bool{false, true} {
		h := newHarness(t)
		h.srv.background = func(work, _ func()) { go work() }
		h.rep.status.Level = 2
		h.rep.completesAtOnce = false
		sock := newSocket()
		node := &testConn{Conn: h.srv.AcceptFar(sock, []byte(`{"proto":2}`)), h: h, sock: sock}
		node.expect("+OK\r\n", "REPLCONF", "capa", "eof", "capa", "psync2", "database", "3")
		node.expect("", "PSYNC", "?", "-1")
		h.turn(node)
		if err := h.rep.applyOldest(); err != nil { // This entry starts the replication stream.
			t.Fatal(err)
		}
		h.runUntilIdle(node)
		if !isCutOff {
			h.rep.completeReadRound()
		}
		h.now.Mono += 2 * time.Second
		h.runUntilIdle(node)
		if got := node.takeOutput(); strings.HasPrefix(got, "+FULLRESYNC") == isCutOff || sock.closed != isCutOff {
			t.Errorf("cut off %v: closed %v, %q", isCutOff, sock.closed, got)
		}
		h.srv.Close()
	}
}

func TestNodeThatCannotReadRefusesSync(t *testing.T) {
	h := newHarness(t)
	h.srv.background = func(_, _ func()) { t.Error("a copy has begun") }
	h.rep.status.Level = 2
	h.rep.completesAtOnce = false
	tool := h.dial()
	tool.expect("+OK\r\n", "REPLCONF", "rdb-only", "1")
	tool.expect("", "SYNC")

	h.srv.ReadsFailed(tool.replicaStream.ticket)
	h.runUntilIdle(tool)
	if got := tool.takeOutput(); got != "-"+string(errMayBeStale)+"\r\n" {
		t.Errorf("got %q, want %s", got, errMayBeStale)
	}
}

// exportFile returns the server's reply to a client that wants only the RDB file.
func exportFile(h *harness) string {
	posts := make(chan func(), 16)
	h.srv.background = func(work, done func()) {
		go func() {
			work()
			posts <- done
		}()
	}

	tool := h.dial()
	tool.expect("+OK\r\n", "REPLCONF", "rdb-only", "1")
	file := tool.do("SYNC")
	for ; !tool.sock.closed; file += tool.takeOutput() {
		(<-posts)()
		h.runUntilIdle(tool)
	}
	return file
}

func TestExportHasExactlyTheDataOfItsShard(t *testing.T) {
	s := newShardPair(t)
	s.local.rep.status.Level = 2
	s.expect(s.local.dial(), "+OK\r\n+OK\r\n+OK\r\n", "SET staying 1", "SELECT 2", "SET moving 1")
	if file := exportFile(s.local); !strings.Contains(file, "staying") || !strings.Contains(file, "moving") {
		t.Errorf("before the move: got %q, want both keys", file)
	}

	s.giveUpDB(s.local, 2)
	if got := exportFile(s.local); got != "-"+string(errChangingShards)+"\r\n" {
		t.Errorf("between the shards: got %q, want %s", got, errChangingShards)
	}

	s.setPlacement(2, 2) // The first shard still has its old copy.
	if file := exportFile(s.local); !strings.Contains(file, "staying") || strings.Contains(file, "moving") {
		t.Errorf("after the move: got %q, want only the key that has stayed", file)
	}
}

func TestExportIsRefusedWhileASlotRangeIsBetweenShards(t *testing.T) {
	s := newShardPair(t)
	s.local.rep.status.Level = 2
	s.apply(s.local, func(b *engine.BatchWriter) { b.Cut() })
	s.giveUpDB(s.local, engine.Numbers-1)

	if got := exportFile(s.local); got != "-"+string(errChangingShards)+"\r\n" {
		t.Errorf("got %q, want %s", got, errChangingShards)
	}
}

// resumeAsShard connects as another shard, and asks to resume the replication stream of database 0 after the offset.
func resumeAsShard(h *harness, offset int64) *testConn {
	sock := newSocket()
	node := &testConn{Conn: h.srv.AcceptFar(sock, []byte(`{"proto":2}`)), h: h, sock: sock}
	node.expect("+OK\r\n", "REPLCONF", "capa", "eof", "capa", "psync2", "database", "0")
	id, _ := h.rep.eng.FeedState()
	node.send("PSYNC", id, fmt.Sprint(offset+1))
	h.runUntilIdle(node)
	return node
}

// newHarnessWithFeed returns a server whose replication stream contains one write, and a client of that server.
func newHarnessWithFeed(t *testing.T) (*harness, *testConn) {
	h := newHarness(t)
	t.Cleanup(h.srv.Close)
	h.srv.background = func(work, _ func()) { go work() }
	h.rep.status.Level = 2
	h.srv.replicaStreams.proposeFeedChange(engine.FeedOn)
	client := h.dial()
	client.expect("+OK\r\n", "SET", "a", "1")
	return h, client
}

// An offset in the middle of a command must come from a different stream, so the shard gets a full synchronization
// instead of a continuation.
func TestShardDoesNotResumeInsideACommand(t *testing.T) {
	h, _ := newHarnessWithFeed(t)
	if got := resumeAsShard(h, 0).takeOutput(); !strings.HasPrefix(got, "+CONTINUE") {
		t.Errorf("at the start of a command: %q", got)
	}
	node := resumeAsShard(h, h.rep.eng.FeedLog().Last()-3)
	h.now.Mono += 2 * replicaAheadTimeout
	h.runUntilIdle(node)
	if got := node.takeOutput(); !strings.HasPrefix(got, "+FULLRESYNC") {
		t.Errorf("inside a command: %q", got)
	}
}

// While the node is loading, it does not close the connections of a replication stream that has ended. Those
// connections must not receive the bytes of the next stream.
func TestNewStreamIsNotSentUnderTheOldID(t *testing.T) {
	h, _ := newHarnessWithFeed(t)
	node := resumeAsShard(h, 0)
	if got := node.takeOutput(); !strings.Contains(got, "SET") {
		t.Fatalf("the stream begins with %q", got)
	}
	h.srv.SetLoading(true)
	h.rep.term++
	h.srv.writes.batch.enc.Feed(engine.FeedPing)
	h.srv.writes.registerInternalOp(nil)
	before := h.rep.eng.FeedLog().Last()
	h.now.Mono += time.Second
	h.runUntilIdle(node)
	node.Writable()
	h.runUntilIdle(node)
	if got := node.takeOutput(); got != "" || h.rep.eng.FeedLog().Last() == before {
		t.Errorf("the shard gets %q; the feed grew from %d to %d", got, before, h.rep.eng.FeedLog().Last())
	}
}

// A flush spares the keys of an arriving slot range, which a Redis replica would delete.
func TestReplicaSynchronizesAgainAfterAFlushHasSparedSlots(t *testing.T) {
	for _, test := range []struct {
		flush       string
		db          int
		isDisturbed bool
	}{{"FLUSHDB", 0, true}, {"FLUSHALL", 0, true}, {"FLUSHDB", 1, false}} {
		h, _ := newHarnessWithFeed(t)
		s := &shardPair{t: t}
		s.applyLine(h, 1, "SET a 1")
		s.apply(h, func(b *engine.BatchWriter) {
			b.Cut()
			b.Divide(1000)
			b.Leave(1, partOfB)
			b.Forget(1, partOfB)
			b.Receive(2, partOfB)
		})
		s.apply(h, func(b *engine.BatchWriter) { b.BeginCopy(h.rep.eng.Followed().Began) })
		s.apply(h, func(b *engine.BatchWriter) {
			b.FromSource()
			b.Command(partOfB, [][]byte{[]byte("SET"), []byte("b"), []byte("1")})
			b.Leads(h.rep.eng.Followed().Began, 0, 1, 0)
		})

		id, _ := h.rep.eng.FeedState()
		resumesAt := func(offset int64) (*testConn, bool) {
			replica := h.dial()
			return replica, strings.HasPrefix(replica.do("PSYNC", id, fmt.Sprint(offset+1)), "+CONTINUE")
		}
		before := h.rep.eng.FeedLog().Last()
		replica, resumes := resumesAt(before)
		if !resumes {
			t.Fatalf("%+v: the replica cannot resume before the flush", test)
		}

		s.applyLine(h, test.db, test.flush)
		h.runUntilIdle(replica)
		getsFlush := strings.Contains(replica.takeOutput(), "FLUSHDB")
		_, resumes = resumesAt(before)
		if getsFlush == test.isDisturbed || resumes == test.isDisturbed || replica.sock.closed != test.isDisturbed {
			t.Errorf("%+v: the replica gets the flush: %v, resumes: %v, is closed: %v", test, getsFlush, resumes,
				replica.sock.closed)
		}
		if _, resumes := resumesAt(h.rep.eng.FeedLog().Last()); !resumes {
			t.Errorf("%+v: a replica cannot resume behind the flush", test)
		}
	}
}
