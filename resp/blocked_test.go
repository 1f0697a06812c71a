package resp

import (
	"fmt"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/engine"
)

const poppedReply = "*2\r\n$1\r\nq\r\n$1\r\nx\r\n"

// expectBlocks sends a command, and fails the test unless the command blocks.
func (c *testConn) expectBlocks(words ...string) {
	c.h.t.Helper()
	c.expect("", words...)
	if c.blockedCall() == nil {
		c.h.t.Fatalf("%q does not wait", words)
	}
}

// applyFromNode applies an entry that another node proposed.
func (h *harness) applyFromNode(origin uint64, words ...string) {
	h.t.Helper()
	var b engine.BatchWriter
	if len(words) > 0 {
		args := make([][]byte, len(words))
		for i, w := range words {
			args[i] = []byte(w)
		}
		b.Command(0, args)
	}
	h.rep.index++
	entry := engine.Entry{Index: h.rep.index, Term: 1 + h.rep.term, UnixMs: h.rep.unixMs, Seed: 1, Origin: origin,
		Data: b.Bytes()}
	if err := h.rep.eng.Apply(entry, h.srv.Foreign()); err != nil {
		h.t.Fatal(err)
	}
}

func TestBlockedClientIsServed(t *testing.T) {
	h := newHarness(t)
	a, b := h.dial(), h.dial()
	a.expectBlocks("BLPOP", "q", "0")
	// Requests that are pipelined behind the blocked BLPOP wait for it, and then run in order.
	a.send("SET", "k", "v")
	a.send("GET", "k")
	h.runUntilIdle(a)
	b.expect("$-1\r\n", "GET", "k")
	if got := b.do("CLIENT", "LIST"); !strings.Contains(got, " flags=b ") {
		t.Errorf("CLIENT LIST: %q", got)
	}
	if got := b.do("INFO", "clients"); !strings.Contains(got, "blocked_clients:1\r\n") {
		t.Errorf("INFO clients: %q", got)
	}
	b.expect(":1\r\n", "RPUSH", "q", "x")
	h.runUntilIdle(a)
	if got, want := a.takeOutput(), poppedReply+"+OK\r\n$1\r\nv\r\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	// A push from another node also serves the blocked client. In RESP3, a timeout replies with the RESP3 null.
	a.do("HELLO", "3")
	a.expectBlocks("BLPOP", "q", "0")
	h.applyFromNode(7, "RPUSH", "q", "x")
	h.runUntilIdle(a)
	if got := a.takeOutput(); got != poppedReply {
		t.Errorf("got %q", got)
	}
	a.expectBlocks("BLPOP", "q", "1")
	h.rep.unixMs += 1000
	h.applyFromNode(0)
	h.runUntilIdle(a)
	if got := a.takeOutput(); got != "_\r\n" {
		t.Errorf("at the timeout: %q", got)
	}
}

// However a blocked client disconnects, an element that is pushed afterwards stays in the list.
func TestDisconnectedBlockedClientPopsNothing(t *testing.T) {
	for name, leave := range map[string]func(h *harness, a, b *testConn){
		"end of stream": func(h *harness, a, _ *testConn) { a.sock.eof = true; h.turn(a) },
		"reset":         func(h *harness, a, _ *testConn) { a.Closed() },
		"CLIENT KILL": func(h *harness, a, b *testConn) {
			b.expect(":1\r\n", "CLIENT", "KILL", "ID", fmt.Sprint(a.id))
		},
		"with input behind": func(h *harness, a, _ *testConn) {
			a.send("PING")
			h.turn(a)
			a.sock.eof = true
			h.turn(a)
		},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHarness(t)
			a, b := h.dial(), h.dial()
			a.expectBlocks("BLPOP", "q", "0")
			leave(h, a, b)
			h.runUntilIdle(b)
			if !a.sock.closed || h.rep.eng.Blocked() != 0 || h.srv.Blocked() != 0 {
				t.Errorf("closed: %v; %d calls wait, %d clients", a.sock.closed, h.rep.eng.Blocked(), h.srv.Blocked())
			}
			b.expect(":1\r\n", "RPUSH", "q", "x")
			b.expect(":1\r\n", "LLEN", "q")
		})
	}
}

// If a client disconnects before its BLPOP is applied, the call must not stay blocked in the engine.
func TestClientDisconnectedBeforeApplyDoesNotBlock(t *testing.T) {
	h := newHarness(t)
	h.rep.completesAtOnce = false
	a, b := h.dial(), h.dial()
	a.send("BLPOP", "q", "0")
	b.send("SET", "k", "v")
	b.send("BLPOP", "q", "0")
	b.sock.eof = true
	h.turn(a, b)
	h.turn(b)
	a.Closed()
	for range 3 {
		for len(h.rep.proposed) > 0 {
			if err := h.rep.applyOldest(); err != nil {
				t.Fatal(err)
			}
		}
		h.turn() // Replies are sent in the turn in which their entry is applied.
		h.turn(b)
	}
	if got := b.takeOutput(); h.rep.eng.Blocked() != 0 || !b.sock.closed || got != "+OK\r\n" {
		t.Errorf("%d calls wait, b is closed: %v, got %q", h.rep.eng.Blocked(), b.sock.closed, got)
	}
}

// When a blocked client disconnects, the node proposes an operation that cancels the call. If the proposal is dropped,
// the node repeats it after retryPause.
func TestUnblockIsRetriedUntilLogged(t *testing.T) {
	h := newHarness(t)
	a := h.dial()
	a.expectBlocks("BLPOP", "q", "0")
	h.rep.completesAtOnce = false
	a.Closed()
	h.turn()
	h.rep.failOldest(ErrDropped)
	h.turn()
	if len(h.rep.proposed) != 0 {
		t.Fatal("it is tried again at once")
	}
	if wake := h.srv.Flush(h.now); wake > h.now.Mono+retryPause {
		t.Errorf("the next turn is at %v, now is %v", wake, h.now.Mono)
	}
	h.now.Mono += retryPause
	h.rep.completesAtOnce = true
	if wake := h.srv.Flush(h.now); wake != h.now.Mono {
		t.Errorf("the next turn is at %v, although the retry is due at %v", wake, h.now.Mono)
	}
	h.turn()
	if h.rep.eng.Blocked() != 0 {
		t.Error("the call still waits")
	}
}

func TestClientUnblock(t *testing.T) {
	h := newHarness(t)
	a, b := h.dial(), h.dial()
	id := fmt.Sprint(a.id)
	for _, c := range []struct{ mode, want string }{
		{"", "*-1\r\n"}, {"timeout", "*-1\r\n"}, {"ERROR", "-UNBLOCKED client unblocked via CLIENT UNBLOCK\r\n"},
	} {
		a.expectBlocks("BLPOP", "q", "0")
		b.expect(":1\r\n", strings.Fields("CLIENT UNBLOCK "+id+" "+c.mode)...)
		h.runUntilIdle(a)
		if got := a.takeOutput(); got != c.want {
			t.Errorf("%s: got %q, want %q", c.mode, got, c.want)
		}
	}
	b.expect(":0\r\n", "CLIENT", "UNBLOCK", id)
	b.expect("-ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR\r\n", "CLIENT", "UNBLOCK", id, "never")
	// CLIENT UNBLOCK also works inside a transaction.
	a.expectBlocks("BLPOP", "q", "0")
	b.do("MULTI")
	b.do("CLIENT", "UNBLOCK", id)
	b.do("SET", "k", "v")
	b.expect("*2\r\n:1\r\n+OK\r\n", "EXEC")
	h.runUntilIdle(a, b)
	if got := a.takeOutput(); got != "*-1\r\n" {
		t.Errorf("unblocked in a transaction: %q", got)
	}
	// The push precedes CLIENT UNBLOCK in the log, so the blocked client gets the element.
	a.expectBlocks("BLPOP", "q", "0")
	h.rep.completesAtOnce = false
	b.send("CLIENT", "UNBLOCK", id)
	h.turn(b)
	h.applyFromNode(7, "RPUSH", "q", "x")
	h.rep.completesAtOnce = true
	h.runUntilIdle(a, b)
	if gotA, gotB := a.takeOutput(), b.takeOutput(); gotA != poppedReply || gotB != ":0\r\n" {
		t.Errorf("got %q and %q", gotA, gotB)
	}
}

// After an election, a node with blocked clients proposes one empty entry to prove that its process is still alive. The
// node repeats the proposal only if it fails.
func TestNodeWithBlockedClientsProvesLivenessAfterElection(t *testing.T) {
	h := newHarness(t)
	h.rep.origin = 5
	h.srv.SetOrigin(5)
	a := h.dial()
	a.expectBlocks("BLPOP", "q", "0")
	h.rep.completesAtOnce = false
	h.rep.term++
	h.applyFromNode(7, "RPUSH", "q", "x")
	if wake := h.srv.Flush(h.now); wake != h.now.Mono {
		t.Errorf("the next turn is at %v, now is %v", wake, h.now.Mono)
	}
	h.turn()
	h.turn()
	if len(h.rep.proposed) != 1 || h.rep.proposed[0].Len() != 0 {
		t.Fatalf("%d entries proposed", len(h.rep.proposed))
	}
	h.rep.failOldest(ErrUncertain)
	h.turn()
	if len(h.rep.proposed) != 0 {
		t.Fatal("it is tried again at once")
	}
	h.now.Mono += retryPause
	h.rep.completesAtOnce = true
	h.turn()
	h.runUntilIdle(a)
	if got := a.takeOutput(); got != poppedReply {
		t.Errorf("got %q", got)
	}
}

// While the entry that marks a process as absent is in flight, further calls of MarkAbsent propose nothing.
func TestMarkAbsentProposesOnceWhileItsEntryIsInFlight(t *testing.T) {
	h := newHarness(t)
	h.rep.completesAtOnce = false
	h.srv.MarkAbsent(9)
	h.srv.MarkAbsent(9)
	h.turn()
	h.srv.MarkAbsent(9)
	if len(h.rep.proposed) != 1 || h.rep.proposed[0].Len() != 1 || h.srv.writes.batch.Len() != 0 {
		t.Errorf("%d batches, the first of %d", len(h.rep.proposed), h.rep.proposed[0].Len())
	}
	if err := h.rep.applyOldest(); err != nil {
		t.Fatal(err)
	}
	if len(h.srv.blocked.markingAbsent) != 0 {
		t.Error("it is still under way")
	}
}

// A restored snapshot may replace the entry that ended a blocked call. The node then cannot know the reply, so the
// client gets UNCERTAIN.
func TestBlockedCallEndsWhenSnapshotSkipsItsReply(t *testing.T) {
	h := newHarness(t, "--close-clients-when-unavailable", "no")
	a, b := h.dial(), h.dial()
	a.expectBlocks("BLPOP", "q", "0")
	h.rep.eng = engine.New(engine.DefaultOptions())
	h.rep.index = 0
	h.srv.Restored()
	h.runUntilIdle(a, b)
	if got := a.takeOutput(); got != "-"+string(errUncertain)+"\r\n" {
		t.Errorf("got %q", got)
	}
	a.expect("+PONG\r\n", "PING")
}

// The node applies its own BLPOP entry after it has given up on the batch. No client waits for the reply, so the call
// must not stay blocked in the engine.
func TestOrphanedBlockingCallStopsWaiting(t *testing.T) {
	h := newHarness(t)
	var b engine.BatchWriter
	b.Command(0, [][]byte{[]byte("BLPOP"), []byte("q"), []byte("0")})
	h.rep.index++
	if err := h.rep.eng.Apply(engine.Entry{Index: h.rep.index, Term: 1, UnixMs: h.rep.unixMs, Data: b.Bytes()},
		h.srv.Orphan()); err != nil {
		t.Fatal(err)
	}
	h.turn()
	if h.rep.eng.Blocked() != 0 {
		t.Error("the call still waits")
	}
}

// A blocked client keeps sending requests. Its input must not exceed a third of the memory that is free under maxmemory,
// so the server closes the connection and cancels the blocked call.
func TestBlockedClientInputIsBoundedByFreeMemory(t *testing.T) {
	h := newHarness(t, "--maxmemory", "1mb")
	a := h.dial()
	a.expectBlocks("BLPOP", "q", "0")
	pings := []byte(strings.Repeat("PING\r\n", 10_000))
	most := 0
	for turns := 0; !a.sock.closed && turns < 2000; turns++ {
		a.sock.in, most = pings, max(most, a.in.Buffered())
		h.turn(a)
	}
	if free := h.srv.replyMemory.freeBytes; most > free/3+len(pings) || !a.sock.closed {
		t.Errorf("%d bytes were buffered where %d are free; closed: %v", most, free, a.sock.closed)
	}
	h.runUntilIdle()
	if h.rep.eng.Blocked() != 0 {
		t.Error("the call still waits in the engine")
	}
}

// A snapshot replaces the entry of a BLPOP, so its client gets UNCERTAIN. The call is blocked in the restored state,
// and would pop an element for nobody (invariant S6). The calls that have clients must stay.
func TestBlockingCallThatASnapshotHasSkippedIsCanceled(t *testing.T) {
	h := newHarness(t, "--close-clients-when-unavailable", "no")
	h.rep.origin = 7
	h.srv.SetOrigin(7)
	skipped, waiting, producer := h.dial(), h.dial(), h.dial()
	waiting.expectBlocks("BLPOP", "own", "0")
	h.applyFromNode(8, "BLPOP", "foreign", "0")
	h.rep.completesAtOnce = false
	skipped.expect("", "BLPOP", "jobs", "0")

	h.rep.index++
	if err := h.rep.eng.Apply(h.rep.entry(h.rep.proposed[0].Bytes(engine.Level)), engine.NoClients); err != nil {
		t.Fatal(err)
	}
	h.srv.Restored()
	h.rep.failOldest(ErrUncertain)
	h.rep.completesAtOnce = true
	skipped.expect("-"+string(errUncertain)+"\r\n+PONG\r\n", "PING")

	producer.expect(":1\r\n", "RPUSH", "jobs", "j")
	producer.expect(":1\r\n", "LLEN", "jobs")
	if n := h.rep.eng.Blocked(); n != 2 {
		t.Errorf("%d calls are blocked, want the 2 that have clients", n)
	}
}

// A node that shuts down does not wait to repeat a failed cancellation, but no later entry may overtake it.
func TestFailedCancellationPrecedesAWriteDuringShutdown(t *testing.T) {
	h := newHarness(t)
	worker, producer := h.dial(), h.dial()
	worker.expectBlocks("BLPOP", "jobs", "0")
	producer.expect("+OK\r\n", "MULTI") // The shutdown waits for the transaction.
	h.rep.completesAtOnce = false
	worker.Closed()
	h.turn()
	h.srv.BeginShutdown()
	h.rep.failOldest(ErrDropped)
	h.now.Mono += retryPause
	h.turn()

	h.rep.completesAtOnce = true
	producer.sendLines("RPUSH jobs j", "EXEC", "LLEN jobs")
	h.runUntilIdle(producer)
	if got, want := producer.takeOutput(), "+QUEUED\r\n*1\r\n:1\r\n:1\r\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
