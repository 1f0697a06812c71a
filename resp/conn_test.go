package resp

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"
)

// A dropped write gets MASTERDOWN, because it was certainly not applied. A write with an unknown outcome gets
// UNCERTAIN. The reads that waited for the failed batch fail too, instead of returning possibly stale data.
func TestFailedBatchDistinguishesDroppedFromUncertain(t *testing.T) {
	for _, tc := range []struct {
		err  error
		want string
	}{
		{ErrDropped, "-" + string(errMasterDown)},
		{ErrUncertain, "-" + string(errUncertain)},
	} {
		h := newHarness(t)
		h.rep.completesAtOnce = false
		c := h.dial()
		for _, w := range [][]string{{"SET", "a", "1"}, {"GET", "a"}, {"GET", "a"}, {"PING"}, {"INCR", "a"},
			{"PING", "end"}} {
			c.send(w...)
		}
		h.turn(c)
		if got := c.takeOutput(); got != "" {
			t.Fatalf("answered before the fate is known: %q", got)
		}
		h.rep.failOldest(tc.err)
		h.turn(c)
		read := "-" + string(errMasterDown) + "\r\n"
		want := tc.want + "\r\n" + read + read + "+PONG\r\n" + tc.want + "\r\n$3\r\nend\r\n"
		if got := c.takeOutput(); got != want {
			t.Errorf("%v: got %q, want %q", tc.err, got, want)
		}
		h.rep.completesAtOnce = true
		c.expect("+OK\r\n", "SET", "a", "5")
	}
}

// On a full disk, an earlier batch can still be in flight when a later batch is refused. The replies of a connection
// must keep their order.
func TestRepliesKeepOrderWhenALaterBatchFailsFirst(t *testing.T) {
	h := newHarness(t)
	h.rep.completesAtOnce = false
	c, other := h.dial(), h.dial()
	c.send("SET", "a", "1")
	h.turn(c)
	c.send("SET", "a", "2")
	c.send("GET", "a")
	c.send("PING")
	other.send("SET", "b", "2")
	h.turn(c, other)
	h.rep.fail(1, ErrDropped)
	h.turn(c, other)
	failed := "-" + string(errMasterDown) + "\r\n"
	if got := other.takeOutput(); got != failed {
		t.Errorf("a client without an earlier write: got %q", got)
	}
	if got := c.takeOutput(); got != "" {
		t.Fatalf("answered before the earlier write is settled: %q", got)
	}
	c.send("GET", "a") // This read must not attach itself to the failed batch, whose object is reused.
	h.turn(c)
	if err := h.rep.applyOldest(); err != nil {
		t.Fatal(err)
	}
	h.turn(c)
	if got, want := c.takeOutput(), "+OK\r\n"+failed+failed+"+PONG\r\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	h.rep.completeReadRound()
	h.turn(c)
	if got, want := c.takeOutput(), "$1\r\n1\r\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	h.rep.completesAtOnce = true
	c.expect("$1\r\n1\r\n", "GET", "a")
}

func TestFailedReadDoesNotBlockLaterWrite(t *testing.T) {
	h := newHarness(t)
	h.rep.completesAtOnce = false
	c := h.dial()
	c.send("GET", "a")
	c.send("PING")
	c.send("SET", "a", "1") // This write is pipelined behind the read.
	h.turn(c)
	h.srv.ReadsFailed(1)
	h.turn(c)
	if got, want := c.takeOutput(), "-"+string(errMasterDown)+"\r\n+PONG\r\n"; got != want {
		t.Fatalf("got %q, want %q", got, want)
	}
	h.turn(c)
	if len(h.rep.proposed) != 1 {
		t.Fatalf("the write behind the failed read was not proposed")
	}
	if err := h.rep.applyOldest(); err != nil {
		t.Fatal(err)
	}
	h.turn(c)
	if got := c.takeOutput(); got != "+OK\r\n" {
		t.Errorf("got %q", got)
	}
}

// A read that arrives after its connection's write was proposed cannot run with that write's entry, because the entry
// may be older than other acknowledged writes. The read needs its own ReadIndex round.
func TestReadAfterProposedWriteNeedsOwnConfirmation(t *testing.T) {
	h := newHarness(t)
	h.rep.completesAtOnce = false
	c := h.dial()
	c.send("SET", "a", "1")
	h.turn(c)
	c.send("GET", "a")
	h.turn(c)
	if err := h.rep.applyOldest(); err != nil {
		t.Fatal(err)
	}
	h.turn(c)
	if got := c.takeOutput(); got != "+OK\r\n" {
		t.Fatalf("the read was answered without its ticket: %q", got)
	}
	h.rep.completeReadRound()
	h.turn(c)
	if got := c.takeOutput(); got != "$1\r\n1\r\n" {
		t.Errorf("got %q", got)
	}
}

// The reply to a disconnected client is discarded. It must not reach a new client that reuses the file descriptor.
func TestReplyToKilledClientIsDiscarded(t *testing.T) {
	h := newHarness(t)
	h.rep.completesAtOnce = false
	a, b := h.dial(), h.dial()
	a.send("INCR", "n")
	a.send("GET", "n")
	b.send("INCR", "n")
	h.turn(a, b)
	a.Closed()
	next := h.dial()
	if err := h.rep.applyOldest(); err != nil {
		t.Fatal(err)
	}
	h.turn(b, next)
	if got := b.takeOutput(); got != ":2\r\n" {
		t.Errorf("the other client got %q", got)
	}
	if got := a.takeOutput() + next.takeOutput(); got != "" {
		t.Errorf("the dead client's answer went to somebody: %q", got)
	}
	if h.srv.Clients() != 2 {
		t.Errorf("%d clients, want 2", h.srv.Clients())
	}
}

func TestHalfClosedClientStillGetsReplies(t *testing.T) {
	h := newHarness(t)
	h.rep.completesAtOnce = false
	c := h.dial()
	c.send("SET", "a", "1")
	c.send("GET", "a")
	c.sock.eof = true
	h.turn(c)
	h.turn(c)
	if c.sock.closed {
		t.Fatal("closed with a write under way")
	}
	if err := h.rep.applyOldest(); err != nil {
		t.Fatal(err)
	}
	h.turn(c)
	if got := c.takeOutput(); got != "+OK\r\n$1\r\n1\r\n" || !c.sock.closed {
		t.Errorf("got %q, closed %v", got, c.sock.closed)
	}
}

// For a client that does not read, the server buffers a bounded amount of replies and stops reading the socket. All
// replies arrive once the client reads again.
func TestSlowReaderGetsBackpressureAndAllReplies(t *testing.T) {
	h := newHarness(t)
	c := h.dial()
	c.expect("+OK\r\n", "SET", "a", strings.Repeat("x", 100<<10))
	c.sock.writeCapacity = 0
	const asked = 200
	for range asked {
		c.send("GET", "a")
	}
	for range 50 {
		h.turn(c)
	}
	if n := c.out.Len(); n > unsentParseMax+200<<10 {
		t.Errorf("%d bytes of answers wait", n)
	}
	if c.sock.wantsRead {
		t.Error("a stalled connection is still polled")
	}
	total := 0
	for i := 0; i < 10000 && total < asked*(100<<10); i++ {
		c.sock.writeCapacity = 64 << 10
		h.turn(c)
		total += len(c.takeOutput())
	}
	if want := asked * (100<<10 + len("$102400\r\n\r\n")); total < want-(64<<10) {
		t.Errorf("%d bytes arrived, want about %d", total, want)
	}
	if !c.sock.wantsRead {
		t.Error("the connection is not polled again")
	}
}

func TestSmallSoftLimit(t *testing.T) {
	h := newHarness(t, "--client-output-buffer-limit", "pubsub", "0", "100kb", "3")
	reader, writer := h.dial(), h.dial()
	reader.do("SUBSCRIBE", "c")
	reader.sock.writeCapacity = 0
	writer.expect(":1\r\n", "PUBLISH", "c", strings.Repeat("x", 120<<10))
	h.turn(reader)
	for _, closed := range []bool{false, true} { // The soft limit must expire even without any traffic.
		h.now.Mono += 2 * time.Second
		h.turn()
		if reader.sock.closed != closed {
			t.Errorf("closed: %v, want %v", reader.sock.closed, closed)
		}
	}
}

func TestOutputBufferLimitsCloseSlowClients(t *testing.T) {
	h := newHarness(t, "--client-output-buffer-limit", "normal", "1mb", "300kb", "10")
	c := h.dial()
	c.expect("+OK\r\n", "SET", "a", strings.Repeat("x", 400<<10))
	c.sock.writeCapacity = 0
	c.send("GET", "a")
	h.turn(c)
	h.now.Mono += 5 * time.Second
	h.turn(c)
	if c.sock.closed {
		t.Fatal("closed before the soft limit's time")
	}
	h.now.Mono += 6 * time.Second
	h.turn(c)
	if !c.sock.closed {
		t.Error("not closed at the soft limit")
	}
	d := h.dial()
	d.sock.writeCapacity = 0
	for range 4 {
		d.send("GET", "a")
	}
	h.turn(d)
	if !d.sock.closed {
		t.Error("not closed at the hard limit")
	}
}

// While the replica has no room for the next batch, the server stops polling the sockets of writers, so the event loop
// does not spin. The clients continue once the batch has been proposed.
func TestPendingBatchPausesClientInputWithoutSpinning(t *testing.T) {
	h := newHarness(t)
	h.rep.completesAtOnce = false
	var conns []*testConn
	for range 4 {
		conns = append(conns, h.dial())
	}
	value := strings.Repeat("v", 40<<10)
	for range 150 {
		for i, c := range conns {
			c.send("SET", fmt.Sprint("k", i), value)
		}
		h.turn(conns...)
	}
	if n := h.srv.writes.batch.Size(); n > h.srv.writes.batchBytesMax {
		t.Errorf("the waiting batch has %d bytes", n)
	}
	for i, c := range conns {
		if c.sock.wantsRead {
			t.Errorf("connection %d is still polled", i)
		}
	}
	answers := 0
	for range 1000 {
		for len(h.rep.proposed) > 0 {
			if err := h.rep.applyOldest(); err != nil {
				t.Fatal(err)
			}
		}
		h.turn(conns...)
		for _, c := range conns {
			answers += strings.Count(c.takeOutput(), "+OK\r\n")
		}
	}
	if answers != 600 {
		t.Errorf("%d answers, want 600", answers)
	}
}

func TestAuth(t *testing.T) {
	h := newHarness(t, "--requirepass", "secret")
	c := h.dial()
	c.expect("-NOAUTH Authentication required.\r\n", "GET", "a")
	c.expect("-NOAUTH Authentication required.\r\n", "PING")
	c.expect("-"+string(errHelloAuth)+"\r\n", "HELLO", "3")
	c.expect("-WRONGPASS invalid username-password pair or user is disabled.\r\n", "AUTH", "wrong")
	c.expect("-WRONGPASS invalid username-password pair or user is disabled.\r\n", "AUTH", "other", "secret")
	c.expect("+OK\r\n", "AUTH", "default", "secret")
	c.expect("+PONG\r\n", "PING")
	c.expect("+RESET\r\n", "RESET")
	c.expect("-NOAUTH Authentication required.\r\n", "PING")
	if got := c.do("HELLO", "3", "AUTH", "default", "secret", "SETNAME", "me"); !strings.HasPrefix(got, "%7\r\n") {
		t.Errorf("HELLO: %q", got)
	}
	c.expect("$2\r\nme\r\n", "CLIENT", "GETNAME")

	d := h.dial()
	d.sock.in = []byte("*20\r\n")
	h.runUntilIdle(d)
	if got := d.takeOutput(); got != "-ERR Protocol error: unauthenticated multibulk length\r\n" || !d.sock.closed {
		t.Errorf("a large frame before AUTH: %q, closed %v", got, d.sock.closed)
	}
	open := newHarness(t).dial()
	open.expect("-"+string(errNoPassword)+"\r\n", "AUTH", "x")
	open.expect("+OK\r\n", "AUTH", "default", "anything")
}

func TestMaxClientsAndProtectedModeRejectConnections(t *testing.T) {
	h := newHarness(t, "--maxclients", "1")
	h.dial()
	sock := newSocket()
	if h.srv.Accept(sock, Standalone) != nil ||
		sock.out.String() != "-ERR max number of clients reached\r\n" || !sock.closed {
		t.Errorf("second client: %q, closed %v", sock.out.String(), sock.closed)
	}
	h = newHarness(t)
	stranger := newSocket()
	stranger.remote = "10.0.0.9:5"
	if h.srv.Accept(stranger, Standalone) != nil || !strings.HasPrefix(stranger.out.String(), "-DENIED ") {
		t.Errorf("stranger: %q", stranger.out.String())
	}
	op := &h.rep.operator
	if len(op.calls) != 1 || op.calls[0] != "answer WHO" {
		t.Errorf("another node must learn who is here all the same: %q", op.calls)
	}
	h.dial().expect("+OK\r\n", "CONFIG", "SET", "protected-mode", "no")
	if h.srv.Accept(stranger, Standalone) == nil {
		t.Error("stranger turned away without protected mode")
	}
}

func TestHTTPRequestOnRESPPortClosesConnection(t *testing.T) {
	for _, text := range []string{"POST / HTTP/1.1\r\nHost: x\r\n\r\n",
		"GET / HTTP/1.1\r\nHost: x\r\n\r\nSET a 1\r\n"} {
		h := newHarness(t)
		c := h.dial()
		c.sock.in = []byte(text)
		h.runUntilIdle(c)
		c.takeOutput()
		if !c.sock.closed {
			t.Errorf("%q: not closed", text)
		}
		h.dial().expect("$-1\r\n", "GET", "a")
	}
}

func TestIdleTimeoutSparesSubscribersAndMonitors(t *testing.T) {
	h := newHarness(t, "--timeout", "10")
	c, d, subscriber, monitor := h.dial(), h.dial(), h.dial(), h.dial()
	subscriber.do("SUBSCRIBE", "news")
	monitor.do("MONITOR")
	for range 12 {
		h.now.Mono += time.Second
		d.do("CONFIG", "GET", "timeout") // MONITOR does not show CONFIG, so the monitor stays idle.
	}
	if !c.sock.closed || d.sock.closed {
		t.Errorf("idle closed: %v, busy closed: %v", c.sock.closed, d.sock.closed)
	}
	if subscriber.sock.closed || monitor.sock.closed {
		t.Errorf("subscriber closed: %v, monitor closed: %v", subscriber.sock.closed, monitor.sock.closed)
	}
}

func TestClientPauseHoldsCommandsUntilTimeoutOrUnpause(t *testing.T) {
	h := newHarness(t)
	c, d := h.dial(), h.dial()
	d.expect("+OK\r\n", "CLIENT", "PAUSE", "1000", "WRITE")
	c.expect("$-1\r\n", "GET", "a")
	c.expect("", "SET", "a", "1")
	if got := d.do("INFO", "clients"); !strings.Contains(got, "blocked_clients:1\r\n") {
		t.Errorf("%q", got)
	}
	h.now.Mono += 2 * time.Second
	h.turn(c)
	h.runUntilIdle(c)
	if got := c.takeOutput(); got != "+OK\r\n" {
		t.Errorf("after the pause: %q", got)
	}
	d.expect("+OK\r\n", "CLIENT", "PAUSE", "100000")
	c.expect("", "GET", "a")
	d.expect("+OK\r\n", "CLIENT", "UNPAUSE")
	h.runUntilIdle(c)
	if got := c.takeOutput(); got != "$1\r\n1\r\n" {
		t.Errorf("after UNPAUSE: %q", got)
	}
}

func TestMultiQueuesCommandsAndAbortsOnErrors(t *testing.T) {
	h := newHarness(t)
	c, d := h.dial(), h.dial()
	c.expect("-ERR EXEC without MULTI\r\n", "EXEC")
	c.expect("+OK\r\n", "MULTI")
	c.expect("-ERR MULTI calls can not be nested\r\n", "MULTI")
	c.expect("-ERR WATCH inside MULTI is not allowed\r\n", "WATCH", "a")
	c.expect("+QUEUED\r\n", "SET", "a", "1")
	c.expect("-ERR unknown command 'nosuch', with args beginning with: \r\n", "nosuch")
	c.expect("-EXECABORT Transaction discarded because of previous errors.\r\n", "EXEC")
	c.expect("$-1\r\n", "GET", "a")
	c.expect("+OK\r\n", "WATCH", "a")
	d.expect("+OK\r\n", "SET", "a", "2")
	d.expect(":1\r\n", "DEL", "a")
	c.expect("+OK\r\n", "MULTI")
	c.expect("+QUEUED\r\n", "SELECT", "2")
	c.expect("+QUEUED\r\n", "GET", "a")
	c.expect("*-1\r\n", "EXEC")
	if c.db != 0 {
		t.Error("an aborted transaction selected a database")
	}
	c.expect("+OK\r\n", "MULTI")
	for _, w := range [][]string{{"PING"}, {"SELECT", "2"}, {"SET", "b", "1"}, {"ECHO", "x"}, {"INCR", "b"},
		{"GET", "b"}} {
		c.expect("+QUEUED\r\n", w...)
	}
	c.expect("*6\r\n+PONG\r\n+OK\r\n+OK\r\n$1\r\nx\r\n:2\r\n$1\r\n2\r\n", "EXEC")
	c.expect("$1\r\n2\r\n", "GET", "b")
	c.expect("+OK\r\n", "MULTI")
	c.expect("-ERR Command not allowed inside a transaction\r\n", "RAFT", "LEADER")
	c.expect("+OK\r\n", "DISCARD")
	c.expect("+OK\r\n", "MULTI")
	c.expect("*0\r\n", "EXEC")
}

func TestClientReplySuppressesReplies(t *testing.T) {
	h := newHarness(t)
	c := h.dial()
	c.expect("", "CLIENT", "REPLY", "SKIP")
	c.expect("", "SET", "a", "1")
	c.expect("$1\r\n1\r\n", "GET", "a")
	c.expect("", "CLIENT", "REPLY", "OFF")
	c.expect("", "SET", "a", "2")
	c.expect("", "GET", "a")
	c.expect("", "NOSUCH")
	c.expect("+OK\r\n", "CLIENT", "REPLY", "ON")
	c.expect("$1\r\n2\r\n", "GET", "a")
	c.expect("-ERR syntax error\r\n", "CLIENT", "REPLY", "MAYBE")
}

func TestClient(t *testing.T) {
	h := newHarness(t)
	c, d := h.dial(), h.dial()
	c.expect(fmt.Sprintf(":%d\r\n", c.id), "CLIENT", "ID")
	c.expect("-ERR unknown subcommand 'nosuch'. Try CLIENT HELP.\r\n", "CLIENT", "nosuch")
	c.expect("+OK\r\n", "CLIENT", "SETINFO", "LIB-NAME", "redis-py")
	c.expect("-ERR Unrecognized option 'x'\r\n", "CLIENT", "SETINFO", "x", "y")
	c.expect("-ERR lib-ver cannot contain spaces, newlines or special characters.\r\n", "CLIENT", "SETINFO",
		"lib-ver", "a b")
	c.expect("-ERR Client names cannot contain spaces, newlines or special characters.\r\n", "CLIENT", "SETNAME", "a b")
	list := c.do("CLIENT", "LIST")
	if strings.Count(list, "id=") != 2 || !strings.Contains(list, "lib-name=redis-py") ||
		!strings.Contains(list, "cmd=client|list") {
		t.Errorf("CLIENT LIST: %q", list)
	}
	c.expect(":1\r\n", "CLIENT", "KILL", "ID", fmt.Sprint(d.id))
	if !d.sock.closed {
		t.Error("killed client is not closed")
	}
	c.expect("-ERR No such client\r\n", "CLIENT", "KILL", "1.2.3.4:5")
	c.expect("-ERR client-id should be greater than 0\r\n", "CLIENT", "KILL", "ID", "0")
	c.expect(":1\r\n", "CLIENT", "KILL", "SKIPME", "no")
	if !c.sock.closed {
		t.Error("a client that kills itself is answered, then closed")
	}
}

// Each administrative command calls the matching method of Operator, and gets its reply only when that call completes.
func TestAdminCommandsReplyAfterClusterCompletesThem(t *testing.T) {
	h := newHarness(t, "--enable-debug-command", "yes")
	c := h.dial()
	op := &h.rep.operator
	for _, x := range []struct {
		command, call string
		err           error
		want          string
	}{
		{"RAFT TRANSFER 2", "transfer 2", errors.New("no such member"), "-ERR no such member\r\n"},
		{"RAFT TRANSFER", "transfer", nil, "+OK\r\n"},
		{"raft server add id 1.2.3.4:5", "add id 1.2.3.4:5 true", nil, "+OK\r\n"},
		{"RAFT SERVER ADD id a:5 nonvoter", "add id a:5 false", Refusal("LOADING x"), "-LOADING x\r\n"},
		{"RAFT SERVER REMOVE id", "remove id", ErrUncertain, "-UNCERTAIN the change may have been applied\r\n"},
		{"RAFT SERVER PROMOTE id", "voter id true", nil, "+OK\r\n"},
		{"RAFT SERVER DEMOTE id", "voter id false", nil, "+OK\r\n"},
		{"RAFT SNAPSHOT NOW", "snapshot", nil, "+OK\r\n"},
		{"RAFT TIME RESET", "time", nil, "+OK\r\n"},
		{"RAFT RECOVER", "recover", nil, "$5\r\nalone\r\n"},
		{"RAFT BACKUP SNAPSHOT", "open", nil, "*10\r\n$7\r\ncluster\r\n$3\r\nabc\r\n$4\r\nterm\r\n$1\r\n2\r\n$5\r\nindex\r\n$1\r\n7\r\n$4\r\ntime\r\n$1\r\n5\r\n$5\r\nbytes\r\n$2\r\n99\r\n"},
		{"RAFT BACKUP SNAPSHOT", "open", errors.New("full"), "-ERR full\r\n"},
		{"RAFT BACKUP READ 2 7 1000", "read 2 7 1000", nil, "$5\r\npiece\r\n"},
		{"FOXTAIL JOIN {}", "answer JOIN {}", nil, "$5\r\nreply\r\n"},
		{"FOXTAIL JOIN {}", "answer JOIN {}", errors.New("full"), "-ERR full\r\n"},
	} {
		c.send(strings.Fields(x.command)...)
		c.send("PING")
		h.runUntilIdle(c)
		if got := c.takeOutput(); got != "" || len(op.calls) != 1 || op.calls[0] != x.call {
			t.Fatalf("%s: replied %q before it is done, %q", x.command, got, op.calls)
		}
		op.done[0](x.err)
		h.runUntilIdle(c)
		if got := c.takeOutput(); got != x.want+"+PONG\r\n" {
			t.Errorf("%s: got %q", x.command, got)
		}
		op.calls, op.done = nil, nil
	}
	c.expect("*1\r\n*6\r\n$5\r\nindex\r\n:7\r\n$4\r\nterm\r\n:2\r\n$5\r\nbytes\r\n:99\r\n", "RAFT", "SNAPSHOT", "LIST")
	c.expect("$7\r\nabc 2 7\r\n", "RAFT", "BACKUP", "LOG", "2", "7", "abc")
	for _, words := range []string{"LOG 2 7", "READ 2 7", "SNAPSHOT 2", "nosuch", "LOG x 7 abc", "READ 2 7 -1",
		"READ 2 7 x"} {
		if got := c.do(append([]string{"RAFT", "BACKUP"}, strings.Fields(words)...)...); !strings.HasPrefix(got,
			"-ERR ") {
			t.Errorf("RAFT BACKUP %s: %q", words, got)
		}
	}
	c.expect("-UNCERTAIN the change may have been applied\r\n", "DEBUG", "RELOAD")
	c.expect("-ERR no\r\n", "DEBUG", "CLOCK-OFFSET", "5")
	for _, words := range [][]string{{"MULTI"}, {"DEBUG", "RELOAD"}} {
		c.do(words...)
	}
	c.expect("*1\r\n-ERR Command not allowed inside a transaction\r\n", "EXEC")
}

func TestRaftLeaderRoleAndClusterRepliesOfASingleNode(t *testing.T) {
	h := newHarness(t)
	c := h.dial()
	c.expect("$14\r\n127.0.0.1:6379\r\n", "RAFT", "LEADER")
	c.expect("*3\r\n$6\r\nmaster\r\n:10\r\n*0\r\n", "ROLE")
	c.expect("-"+string(errNoCluster)+"\r\n", "CLUSTER", "SLOTS")
	c.expect("-ERR unknown subcommand 'nosuch'. Try CLUSTER HELP.\r\n", "CLUSTER", "nosuch")
	c.expect("-"+string(errDebug)+"\r\n", "DEBUG", "protocol", "map")
}

func TestConfig(t *testing.T) {
	h := newHarness(t)
	c := h.dial()
	c.expect("*2\r\n$10\r\nmaxclients\r\n$5\r\n10000\r\n", "CONFIG", "GET", "maxc*s")
	c.expect("+OK\r\n", "CONFIG", "SET", "maxclients", "5", "timeout", "7")
	if h.srv.lim.maxClients != 5 || h.srv.lim.idleTimeout != 7*time.Second {
		t.Errorf("the server does not follow: %+v", h.srv.lim)
	}
	c.expect("-ERR Unknown option or number of arguments for CONFIG SET - 'nosuch'\r\n", "CONFIG", "SET", "nosuch", "1")
	c.expect("-ERR The server is running without a config file\r\n", "CONFIG", "REWRITE")
	c.do("GET", "a")
	c.expect("+OK\r\n", "CONFIG", "RESETSTAT")
	if got := c.do("INFO", "commandstats"); strings.Contains(got, "cmdstat_get:") {
		t.Errorf("after RESETSTAT: %q", got)
	}
}

func TestInfoReturnsRequestedSections(t *testing.T) {
	h := newHarness(t)
	c := h.dial()
	c.do("SET", "a", "1")
	c.do("GET", "a")
	c.do("GET", "none")
	c.do("NOSUCH")
	c.do("GET")
	all := c.do("INFO", "everything")
	for _, want := range []string{
		"# Server\r\nredis_version:7.4.0\r\n", "foxtail_version:0.0.0-test", "connected_clients:1\r\n",
		"keyspace_hits:1\r\n", "keyspace_misses:1\r\n",
		"role:master\r\n", "cmdstat_get:calls=2,", "rejected_calls=1", "errorstat_ERR:count=2\r\n",
		"db0:keys=1,expires=0", "# Raft\r\n",
		"raft_role:leader\r\n", "cluster_enabled:0\r\n", "loading:0\r\n", "aof_enabled:1\r\n",
	} {
		if !strings.Contains(all, want) {
			t.Errorf("INFO everything lacks %q", want)
		}
	}
	if got := c.do("INFO", "cluster", "keyspace"); got != "$58\r\n# Cluster\r\ncluster_enabled:0\r\n\r\n# Keyspace\r\ndb0:keys=1,expires=0,avg_ttl=0\r\n\r\n" && !strings.HasPrefix(got[strings.Index(got, "\n")+1:], "# Cluster\r\ncluster_enabled:0\r\n\r\n# Keyspace\r\ndb0:keys=1") {
		t.Errorf("two sections: %q", got)
	}
	h.rep.status.Groups[0].Role = "follower"
	h.rep.status.Groups[0].Leader = 0
	if got := c.do("INFO", "replication"); !strings.Contains(got, "role:master\r\n") {
		t.Errorf("at a follower: %q", got)
	}
}

func TestLoadingNodeRejectsReadsButServesInfo(t *testing.T) {
	h := newHarness(t)
	c := h.dial()
	h.srv.SetLoading(true)
	c.expect("-"+string(errLoading)+"\r\n", "GET", "a")
	if got := c.do("INFO", "persistence"); !strings.Contains(got, "loading:1\r\n") {
		t.Errorf("INFO while loading: %q", got)
	}
	h.srv.SetLoading(false)
}

func TestCommandsAppearInSlowLogAndStatistics(t *testing.T) {
	h := newHarness(t)
	clock := time.Duration(0)
	h.srv.clock = func() time.Duration { clock += 20 * time.Millisecond; return clock }
	c := h.dial()
	c.do("CONFIG", "SET", "slowlog-log-slower-than", "1000")
	c.do("DEL", "a", strings.Repeat("k", 200))
	c.do("KEYS", "*")
	got := c.do("SLOWLOG", "GET", "2")
	if !strings.Contains(got, "$4\r\nKEYS\r\n") || !strings.Contains(got, "(72 more bytes)") ||
		!strings.Contains(got, ":20000\r\n") {
		t.Errorf("SLOWLOG GET: %q", got)
	}
	for range 100 {
		c.do("GET", "a")
	}
	info := c.do("INFO", "commandstats")
	i := strings.Index(info, "cmdstat_get:")
	if i < 0 || !strings.HasPrefix(info[i:], "cmdstat_get:calls=100,usec=2000000,usec_per_call=20000.00,") {
		t.Errorf("commandstats: %q", info)
	}
	if got := c.do("LATENCY", "HISTOGRAM", "slowlog"); !strings.HasPrefix(got, "*2\r\n$11\r\nslowlog|get\r\n") {
		t.Errorf("LATENCY HISTOGRAM of a container: %q", got)
	}
	// With a threshold of 0, the slow log records every command. Blocked calls and sleeps are recorded when they end.
	c.do("CONFIG", "SET", "slowlog-log-slower-than", "0")
	c.do("SLOWLOG", "RESET")
	h.srv.lim.debugCommandMode = "yes"
	b := h.dial()
	for range 20 {
		c.do("SET", "a", "1")
		c.do("GET", "a")
	}
	if got := c.do("SLOWLOG", "LEN"); got != ":41\r\n" {
		t.Errorf("SLOWLOG LEN: %q", got)
	}
	c.do("SLOWLOG", "RESET")
	b.expectBlocks("BLPOP", "list", "0")
	if got := c.do("SLOWLOG", "GET"); strings.Contains(got, "BLPOP") {
		t.Errorf("a call that waits: %q", got)
	}
	c.do("RPUSH", "list", "x")
	c.send("DEBUG", "SLEEP", "3")
	h.turn(c)
	h.now.Mono += 3 * time.Second
	h.runUntilIdle(c)
	c.takeOutput()
	if got := c.do("SLOWLOG", "GET", "2"); !strings.Contains(got, ":3000000\r\n*3\r\n$5\r\nDEBUG\r\n") {
		t.Errorf("a sleep: %q", got)
	}
	if got := c.do("SLOWLOG", "GET"); strings.Count(got, "BLPOP") != 1 {
		t.Errorf("a call that has waited: %q", got)
	}
	c.do("CONFIG", "SET", "slowlog-log-slower-than", "10000")
	if !h.srv.table.named([]byte("get")).stats.Cheap || h.srv.table.named([]byte("keys")).stats.Cheap {
		t.Error("what is cheap is forgotten")
	}
	// The commands that a script calls also count in INFO commandstats.
	c.do("CONFIG", "RESETSTAT")
	c.do("EVAL", "redis.call('INCR', 'n') redis.pcall('INCR', 'a b') redis.call('SET', 'a b', 'x') redis.pcall('INCR', 'a b') redis.pcall('INCR') redis.call('XINFO', 'HELP') redis.call('PING') return redis.call('GET', 'n')", "0")
	c.do("GET", "n")
	info = c.do("INFO", "commandstats")
	for _, want := range []string{
		"cmdstat_get:calls=2,usec=40000,usec_per_call=20000.00,rejected_calls=0,failed_calls=0\r\n",
		"cmdstat_incr:calls=3,usec=0,usec_per_call=0.00,rejected_calls=1,failed_calls=1\r\n",
		"cmdstat_xinfo|help:calls=1,", "cmdstat_ping:calls=1,", "cmdstat_eval:calls=1,",
	} {
		if !strings.Contains(info, want) {
			t.Errorf("commandstats: %q lack %q", info, want)
		}
	}
}

// TestLargeArgumentBufferIsReleased: a connection does not keep the buffer of a large argument.
func TestLargeArgumentBufferIsReleased(t *testing.T) {
	h := newHarness(t)
	c := h.dial()
	c.expect("+OK\r\n", "SET", "a", strings.Repeat("x", 3<<20))
	if n := c.in.BufferSize(); n > inputSizeKept {
		t.Errorf("%d bytes of input buffer are kept", n)
	}
	if got := c.do("STRLEN", "a"); got != ":3145728\r\n" {
		t.Errorf("STRLEN: %q", got)
	}
}
