package resp

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/nodestatus"
	"github.com/laurocaetano/foxtail/resp/config"
	"github.com/laurocaetano/foxtail/resp/internal/flow"
)

func TestShutdownValidatesOptionsAndCanBeAborted(t *testing.T) {
	h := newHarness(t)
	op := &h.rep.operator
	c, other := h.dial(), h.dial()
	for _, options := range [][]string{{"FOO"}, {"SAVE", "NOSAVE"}, {"ABORT", "NOW"}, {"abort", "nosave"}} {
		c.expect("-ERR syntax error\r\n", append([]string{"SHUTDOWN"}, options...)...)
	}
	if len(op.calls) != 0 {
		t.Fatalf("a wrong SHUTDOWN calls %q", op.calls)
	}
	other.expect("-ERR No shutdown in progress.\r\n", "SHUTDOWN", "ABORT")

	c.expect("", "SHUTDOWN", "nosave")
	other.expect(":0\r\n", "CLIENT", "UNBLOCK", fmt.Sprint(c.id))
	other.expect("+OK\r\n", "SHUTDOWN", "ABORT")
	h.runUntilIdle(c)
	if got := c.takeOutput(); got != "-"+string(errShutdown)+"\r\n" {
		t.Errorf("an aborted SHUTDOWN gets %q", got)
	}

	c.expect("", "SHUTDOWN", "SAVE", "NOW", "FORCE")
	if want := []string{"shutdown false", "abort", "shutdown true"}; !slices.Equal(op.calls, want) {
		t.Errorf("calls %q, want %q", op.calls, want)
	}
}

func TestClientThatSentShutdownStaysConnectedWhileOthersDrain(t *testing.T) {
	h := newHarness(t)
	c, other := h.dial(), h.dial()
	c.send("SET", "k", "1")
	c.expect("+OK\r\n", "SHUTDOWN")
	h.srv.BeginShutdown()
	if h.srv.IsDrained() {
		t.Error("the server is drained while another client is connected")
	}

	passTime(h, drainTimeout)
	passTime(h, 2*halfClosedIdleMax)
	h.runUntilIdle(c, other)
	if got := c.takeOutput(); got != "" || c.sock.closed || c.sock.isWriteClosed {
		t.Errorf("the client of SHUTDOWN gets %q, and is closed: %v", got, c.sock.closed || c.sock.isWriteClosed)
	}
	if !h.srv.IsDrained() || h.srv.Clients() != 1 {
		t.Errorf("the server has %d clients, want 1; it is drained: %v", h.srv.Clients(), h.srv.IsDrained())
	}
}

// On an in-memory node, SHUTDOWN SAVE writes an RDB file. If that fails, the node keeps running, because the data would
// otherwise be lost.
func TestShutdownInMemorySaves(t *testing.T) {
	h := newHarness(t, "--appendonly", "no")
	c := h.dial()
	if err := h.cfg.Set([]config.Pair{{Name: "dbfilename", Value: nameTooLong}}); err != nil {
		t.Fatal(err)
	}
	c.expect("-"+string(errShutdown)+"\r\n", "SHUTDOWN", "SAVE")
	if err := h.cfg.Set([]config.Pair{{Name: "dbfilename", Value: "dump.rdb"}}); err != nil {
		t.Fatal(err)
	}
	c.expect("", "SHUTDOWN", "SAVE")
	if _, err := os.Stat(filepath.Join(h.cfg.Str(config.Dir), "dump.rdb")); err != nil ||
		!slices.Equal(h.rep.operator.calls, []string{"shutdown false"}) {
		t.Errorf("%v, calls %q", err, h.rep.operator.calls)
	}
}

// advanceAndRun advances the clock by d during a shutdown, and runs turns until the server is idle.
func (h *harness) advanceAndRun(d time.Duration, conns ...*testConn) {
	h.now.Mono += d
	h.runUntilIdle(conns...)
}

// During a shutdown, a connection is closed right after a reply, or after it has been idle for a while. It is never
// closed in the middle of a pipeline or a transaction.
func TestShutdownEndsConnectionsBetweenRequests(t *testing.T) {
	h := newHarness(t)
	idle, busy, half, multi, watch := h.dial(), h.dial(), h.dial(), h.dial(), h.dial()
	all := []*testConn{idle, busy, half, multi, watch}
	idle.expect("+PONG\r\n", "PING")
	h.advanceAndRun(time.Second, all...)
	busy.expect("+PONG\r\n", "PING")
	multi.expect("+OK\r\n", "MULTI")
	watch.expect("+OK\r\n", "WATCH", "a")

	h.srv.BeginShutdown()
	half.sock.in = []byte("*2\r\n$3\r\nGET\r\n")
	h.runUntilIdle(all...)
	busy.send("SET", "a", "1")
	busy.send("GET", "a")
	half.sock.in = append(half.sock.in, "$1\r\nb\r\n"...)
	h.runUntilIdle(all...)
	for name, c := range map[string]struct {
		c    *testConn
		want string
	}{"busy": {busy, "+OK\r\n$1\r\n1\r\n"}, "half a request": {half, "$-1\r\n"}} {
		if got := c.c.takeOutput(); got != c.want || !c.c.sock.isWriteClosed || c.c.sock.closed {
			t.Errorf("%s: got %q, want %q and the end; ended %v, closed %v", name, got, c.want, c.c.sock.isWriteClosed,
				c.c.sock.closed)
		}
	}
	busy.send("SET", "a", "too late")
	h.runUntilIdle(all...)
	busy.sock.eof = true
	h.advanceAndRun(lingerTime/2, all...)
	if !busy.sock.closed || len(busy.sock.in) > 0 || half.sock.closed {
		t.Errorf("the client closes: closed %v, %q unread; the other one: closed %v", busy.sock.closed, busy.sock.in,
			half.sock.closed)
	}

	h.advanceAndRun(drainIdleTimeout/2, all...)
	if !idle.sock.closed {
		t.Error("an idle connection goes on")
	}

	multi.expect("+QUEUED\r\n", "GET", "a")
	multi.expect("*1\r\n$1\r\n1\r\n", "EXEC")
	if watch.sock.isWriteClosed || watch.sock.closed || !multi.sock.isWriteClosed {
		t.Errorf("after WATCH: ended %v, closed %v; after EXEC: ended %v", watch.sock.isWriteClosed, watch.sock.closed,
			multi.sock.isWriteClosed)
	}
	h.advanceAndRun(drainTimeout, all...)
	h.advanceAndRun(lingerTime, all...)
	if h.srv.Clients() != 0 {
		t.Errorf("%d clients are left", h.srv.Clients())
	}
	late := newSocket()
	if c := h.srv.Accept(late, Standalone); c != nil || !late.closed {
		t.Errorf("a late client: %v, closed %v", c, late.closed)
	}
}

// A client that always has a request in flight cannot delay a shutdown beyond drainTimeout.
func TestContinuousPipelineDoesNotBlockShutdown(t *testing.T) {
	h := newHarness(t)
	c := h.dial()
	h.rep.completesAtOnce = false
	c.send("INCR", "a")
	h.turn(c)
	h.srv.BeginShutdown()
	sent := 1
	for ; !c.life.Reached(flow.InputEnded) && sent < 1000; sent++ {
		c.send("INCR", "a")
		h.now.Mono += drainCheckPeriod
		h.turn(c)
		if err := h.rep.applyOldest(); err != nil {
			t.Fatal(err)
		}
	}
	h.rep.completesAtOnce = true
	h.runUntilIdle(c)
	if got, late := c.takeOutput(), h.now.Mono-h.srv.draining.since; !c.sock.isWriteClosed ||
		!strings.HasSuffix(got, fmt.Sprintf(":%d\r\n", sent)) || late > drainTimeout+drainCheckPeriod {
		t.Errorf("after %v: ended %v, %d requests, replies %q", late, c.sock.isWriteClosed, sent, got)
	}
}

func TestShutdownEndsBlockedCallsAndSubscriptions(t *testing.T) {
	h := newHarness(t)
	pop, stream, sub := h.dial(), h.dial(), h.dial()
	for _, blocked := range []struct {
		c    *testConn
		args []string
	}{{pop, []string{"BLPOP", "q", "9"}}, {stream, []string{"XREAD", "BLOCK", "9000", "STREAMS", "s", "$"}}} {
		if got := blocked.c.do(blocked.args...); got != "" {
			t.Fatalf("%q: got %q", blocked.args, got)
		}
	}
	sub.do("SUBSCRIBE", "news")
	h.srv.BeginShutdown()
	h.runUntilIdle(pop, stream, sub)
	if a, b := pop.takeOutput(), stream.takeOutput(); a != "*-1\r\n" || b != "*-1\r\n" || !pop.sock.isWriteClosed ||
		!stream.sock.isWriteClosed {
		t.Errorf("BLPOP ends with %q, XREAD with %q; ended %v, %v", a, b, pop.sock.isWriteClosed,
			stream.sock.isWriteClosed)
	}
	if !sub.sock.closed {
		t.Error("a subscriber goes on")
	}
}

// Clients that enabled maintenance notifications get a MOVING message that names another node, and get time to
// reconnect.
func TestShutdownSendsMovingNotification(t *testing.T) {
	h := newHarness(t)
	h.rep.status.Number = 1
	h.rep.status.Groups = []nodestatus.Group{{Group: 1, Members: []nodestatus.Member{
		{Number: 1, Host: "10.0.0.1", Port: 6379, Serves: true, Since: 9},
		{Number: 2, Host: "10.0.0.2", Port: 6379, Serves: true, Since: 5},
		{Number: 3, Host: "10.0.0.3", Port: 6379, Serves: true, Since: 7},
		{Number: 4, Host: "10.0.0.4", Port: 6379, Since: 8},
	}}}
	dial := func(lib string, args ...string) *testConn {
		c := h.dial()
		c.do("HELLO", "3")
		c.expect("+OK\r\n", append([]string{"CLIENT", "MAINT_NOTIFICATIONS"}, args...)...)
		c.expect("+OK\r\n", "CLIENT", "SETINFO", "lib-name", lib)
		return c
	}
	told, nowhere, stays, off, watch := dial("redis-py", "ON", "moving-endpoint-type", "internal-ip"),
		dial("go-redis", "on", "moving-endpoint-type", "none"),
		dial("node-redis", "ON", "moving-endpoint-type", "internal-ip"), dial("redis-py", "OFF"), dial("redis-py", "ON")
	watch.do("WATCH", "a")
	h.listenerMode = Cluster
	cluster := dial("redis-py", "ON")
	all := []*testConn{told, nowhere, stays, off, watch, cluster}
	h.srv.BeginShutdown()
	h.runUntilIdle(all...)
	begin := fmt.Sprintf(">4\r\n$6\r\nMOVING\r\n:%d\r\n", h.srv.draining.destination.seq)
	if got, want := told.takeOutput(), begin+":15\r\n$13\r\n10.0.0.3:6379\r\n"; got != want {
		t.Errorf("with an address: got %q, want %q", got, want)
	}
	if got, want := nowhere.takeOutput(), begin+":2\r\n_\r\n"; got != want {
		t.Errorf("without one: got %q, want %q", got, want)
	}
	for name, c := range map[string]*testConn{"a client that would stay there": stays, "one that has said OFF": off,
		"one that watches": watch, "one of Redis Cluster": cluster} {
		if got := c.takeOutput(); got != "" {
			t.Errorf("%s gets %q", name, got)
		}
	}
	told.expect("_\r\n", "GET", "a")
	h.advanceAndRun(drainIdleTimeout, all...)
	if told.sock.isWriteClosed || told.sock.closed || !stays.sock.closed {
		t.Errorf("a client on its way: ended %v, closed %v; one that is not told: closed %v", told.sock.isWriteClosed,
			told.sock.closed, stays.sock.closed)
	}
	if got := watch.do("UNWATCH"); !strings.Contains(got, "MOVING") {
		t.Errorf("after UNWATCH, a client gets %q", got)
	}
	h.advanceAndRun(redirectIdle, all...)
	if !told.sock.closed {
		t.Error("a connection that is not used any more goes on")
	}
}

func TestMovingEndpointChoosesWhoIsRedirected(t *testing.T) {
	for _, test := range []struct {
		endpoint, lib, db string
		want              string // the expected suffix of the MOVING message
	}{
		{"fox.shop.svc:6379", "redis-py", "1", "fox.shop.svc:6379\r\n"},
		{"fox.shop.svc:6379", "node-redis", "0", "fox.shop.svc:6379\r\n"},
		{"fox.shop.svc:6379", "node-redis", "1", ""},
		{"none", "redis-py", "0", ""},
	} {
		h := newHarness(t)
		h.rep.status.Number = 1
		h.rep.status.Groups = []nodestatus.Group{{Group: 1, Members: []nodestatus.Member{
			{Number: 1, Serves: true}, {Number: 2, Host: "fox-2.fox-nodes", Port: 6379, Serves: true},
		}}}
		c := h.dial()
		c.do("HELLO", "3")
		c.expect("+OK\r\n", "CONFIG", "SET", "moving-endpoint", test.endpoint)
		c.expect("+OK\r\n", "SELECT", test.db)
		c.expect("+OK\r\n", "CLIENT", "SETINFO", "lib-name", test.lib)
		c.expect("+OK\r\n", "CLIENT", "MAINT_NOTIFICATIONS", "ON")
		h.srv.BeginShutdown()
		h.runUntilIdle(c)
		if got := c.takeOutput(); !strings.HasSuffix(got, test.want) || test.want == "" && got != "" {
			t.Errorf("%+v: got %q", test, got)
		}
	}
}

// A single node has nowhere to redirect clients, so its shutdown closes idle connections immediately. An active
// connection is still closed only after a reply.
func TestSingleNodeShutdownDrainsOnlyActiveClients(t *testing.T) {
	h := newHarness(t)
	h.rep.status.Number = 1
	h.rep.status.Groups = []nodestatus.Group{{Group: 1, Members: []nodestatus.Member{{Number: 1, Serves: true}}}}
	idle, busy, told := h.dial(), h.dial(), h.dial()
	told.do("HELLO", "3")
	told.expect("+OK\r\n", "CLIENT", "MAINT_NOTIFICATIONS", "ON", "moving-endpoint-type", "none")
	h.advanceAndRun(drainSingleNodeTimeout, idle, busy, told)
	busy.expect("+PONG\r\n", "PING")
	h.srv.BeginShutdown()
	h.runUntilIdle(idle, busy, told)
	if !idle.sock.closed || busy.sock.closed || busy.sock.isWriteClosed {
		t.Errorf("idle: closed %v; at work: closed %v, ended %v", idle.sock.closed, busy.sock.closed,
			busy.sock.isWriteClosed)
	}
	busy.expect("+PONG\r\n", "PING")
	h.advanceAndRun(drainSingleNodeTimeout, busy, told)
	if !busy.sock.isWriteClosed || !told.sock.isWriteClosed && !told.sock.closed {
		t.Errorf("at work: ended %v; told to come again: ended %v", busy.sock.isWriteClosed, told.sock.isWriteClosed)
	}
}

// go-redis sends UNWATCH after EXEC, so a shutdown keeps the connection open for that command. A client that sends no
// UNWATCH is closed after its next transaction, or when idle.
func TestShutdownWaitsForUnwatch(t *testing.T) {
	h := newHarness(t)
	unwatches, repeats, stops := h.dial(), h.dial(), h.dial()
	all := []*testConn{unwatches, repeats, stops}
	commit := func(c *testConn) {
		c.expect("+OK\r\n", "MULTI")
		c.expect("*0\r\n", "EXEC")
	}
	for _, c := range all {
		c.expect("+OK\r\n", "WATCH", "a")
	}
	h.srv.BeginShutdown()
	h.runUntilIdle(all...)
	for _, c := range all {
		commit(c)
		if c.sock.isWriteClosed || c.sock.closed {
			t.Fatal("the connection ends with the reply to EXEC")
		}
	}
	unwatches.expect("+OK\r\n", "UNWATCH")
	repeats.expect("+OK\r\n", "WATCH", "a")
	commit(repeats)
	h.advanceAndRun(drainIdleTimeout, all...)
	if !unwatches.sock.isWriteClosed || !repeats.sock.isWriteClosed || !stops.sock.closed {
		t.Errorf("ended: %v after UNWATCH, %v after another transaction, %v when idle", unwatches.sock.isWriteClosed,
			repeats.sock.isWriteClosed, stops.sock.closed)
	}
}

// The shutdown begins while EXEC waits for its entry, when the connection no longer watches any keys. The server must
// still wait for the UNWATCH that go-redis sends next.
func TestShutdownDuringExecWaitsForUnwatch(t *testing.T) {
	h := newHarness(t)
	c := h.dial()
	c.expect("+OK\r\n", "WATCH", "a")
	c.expect("+OK\r\n", "MULTI")
	h.rep.completesAtOnce = false
	c.send("EXEC")
	h.turn(c)
	h.srv.BeginShutdown()
	h.rep.completesAtOnce = true
	h.runUntilIdle(c)
	if got := c.takeOutput(); got != "*0\r\n" || c.sock.isWriteClosed || c.sock.closed {
		t.Fatalf("EXEC: got %q, and the connection has ended: %v", got, c.sock.isWriteClosed || c.sock.closed)
	}
	c.expect("+OK\r\n", "UNWATCH")
	if !c.sock.isWriteClosed {
		t.Error("the connection does not end with the reply to UNWATCH")
	}
}

func TestShutdownClosesCallsWithoutTimeoutWhereSafe(t *testing.T) {
	const refusal = "-" + string(errBlockedAtShutdown) + "\r\n"
	tests := []struct {
		setup, pipeline string
		want            string // the replies to the pipeline
	}{
		{"PING", "BRPOP q 0", ""},
		{"HELLO 3", "BZMPOP 0.0 1 z MIN", ""},
		{"PING", "BLMOVE q other LEFT LEFT 0", ""},
		{"PING", "XREAD BLOCK 0 STREAMS s $", ""},
		{"LOCK l 60000", "LOCK l 1 BLOCK 0", ""},
		{"PING", "EXISTS q;BRPOP q 0;PING", ":0\r\n"},
		{"PING", "BRPOP q 60", "*-1\r\n"},
		{"PING", "INCR n;BRPOP q 0", ":1\r\n*-1\r\n"},
		{"SET result " + strings.Repeat("x", pipelineBurstMin), "BRPOP q 0", "*-1\r\n"},
		{"WATCH k", "BRPOP q 0", "*-1\r\n"},
		{"CLIENT SETINFO LIB-NAME " + ownLibrary, "BRPOP q 0", refusal},
	}

	for name, route := range map[string]struct {
		db       string
		stopsFar bool
	}{"local": {"0", false}, "forwarding node": {"3", false}, "other shard": {"3", true}} {
		t.Run(name, func(t *testing.T) {
			s := newShardPair(t)
			var conns []*testConn
			for _, test := range tests {
				c := s.local.dial()
				c.sendLines("SELECT "+route.db, test.setup)
				s.runTurns(c)
				c.takeOutput()

				c.sendLines(strings.Split(test.pipeline, ";")...)
				s.runTurns(c)
				conns = append(conns, c)
			}

			stopping := s.local
			if route.stopsFar {
				stopping = s.remote
			}
			stopping.srv.BeginShutdown()
			s.runTurns(conns...)

			for i, test := range tests {
				c := conns[i]
				isAnswered := strings.HasSuffix(test.want, "*-1\r\n") || test.want == refusal
				staysOpen := route.stopsFar && isAnswered || test.setup == "WATCH k" // A shutdown waits for the EXEC.
				isOpen := !c.sock.closed && !c.sock.isWriteClosed
				if got := c.takeOutput(); got != test.want || isOpen != staysOpen {
					t.Errorf("%s: got %q, want %q; the connection is open: %v", test.pipeline, got, test.want, isOpen)
				}
			}
			if left := s.local.rep.eng.Blocked() + s.remote.rep.eng.Blocked(); left > 0 {
				t.Errorf("%d calls can still take an element", left)
			}
		})
	}
}

func TestShutdownDeliversWhatWasPoppedBeforeTheCallEnded(t *testing.T) {
	h := newHarness(t, "--close-clients-when-unavailable", "no")
	h.listenerMode = Cluster
	served, unserved := h.dial(), h.dial()
	served.expectBlocks("BLPOP", "q", "0")
	unserved.expectBlocks("BLPOP", "q", "0")

	h.srv.BeginShutdown()
	h.applyFromNode(7, "RPUSH", "q", "x")
	h.runUntilIdle(served, unserved)

	if got := served.takeOutput(); got != poppedReply {
		t.Errorf("the served call got %q", got)
	}
	if got := unserved.takeOutput(); got != "" || !unserved.sock.closed {
		t.Errorf("the other call got %q; its connection is closed: %v", got, unserved.sock.closed)
	}
}
