package resp

import (
	"runtime"
	"strconv"
	"strings"
	"testing"
	"weak"
)

// heldReplica holds back all writes while isHeld is set.
type heldReplica struct {
	Replica
	isHeld bool
}

func (r *heldReplica) InFlight() int {
	if r.isHeld {
		return WritesHeld
	}
	return r.Replica.InFlight()
}

func holdWrites(h *harness) *heldReplica {
	r := &heldReplica{h.srv.replica, true}
	h.srv.replica = r
	return r
}

func runTurns(h *harness, conns ...*testConn) {
	for range 200 {
		h.turn(conns...)
	}
}

func TestOthersAreServedWhileWritesAreHeld(t *testing.T) {
	h := newHarness(t)
	flood, reader, late, tx, large := h.dial(), h.dial(), h.dial(), h.dial(), h.dial()
	all := []*testConn{flood, reader, late, tx, large}
	reader.expect("+OK\r\n", "SET", "k", "old")
	held := holdWrites(h)
	const writes = 2000
	for range writes {
		flood.send("SET", "flood", strings.Repeat("x", 1000))
	}
	runTurns(h, all...)
	if !h.srv.isThrottling() {
		t.Fatal("the server does not throttle")
	}
	gathered := h.srv.writes.batch.Size()

	reader.sendPipeline("PING|GET k|MULTI|GET k|EXEC")
	late.sendPipeline("PING|SET k new|GET k")
	tx.sendPipeline("MULTI|INCR n|EXEC")
	large.send("SET", "large", strings.Repeat("y", 300_000))
	runTurns(h, all...)
	check := func(when string, want ...string) {
		t.Helper()
		for i, c := range all {
			if got := c.takeOutput(); got != want[i] {
				t.Errorf("%s, client %d got %.80q, want %.80q", when, i, got, want[i])
			}
		}
	}
	check("while writes are held",
		"", "+PONG\r\n$3\r\nold\r\n+OK\r\n+QUEUED\r\n*1\r\n$3\r\nold\r\n", "+PONG\r\n", "+OK\r\n+QUEUED\r\n", "")
	if w := &h.srv.writes; w.batch.Size() != gathered || len(w.sealed) > 0 || large.in.BufferSize() > 200_000 {
		t.Errorf("writes pile up: the batch grew from %d to %d bytes, %d are sealed, and an input has %d bytes",
			gathered, w.batch.Size(), len(w.sealed), large.in.BufferSize())
	}
	if wake := h.srv.Flush(h.now); wake <= h.now.Mono {
		t.Error("the loop spins while all clients wait")
	}

	held.isHeld = false
	runTurns(h, all...)
	check("afterwards", strings.Repeat("+OK\r\n", writes), "", "+OK\r\n$3\r\nnew\r\n", "*1\r\n:1\r\n", "+OK\r\n")
}

func TestLargeWriteWaitsWhileWritesAreHeld(t *testing.T) {
	h := newHarness(t)
	c := h.dial()
	held := holdWrites(h)
	c.send("SET", "k", strings.Repeat("x", 5<<20))
	runTurns(h, c)
	if c.takeOutput() != "" || c.in.BufferSize() > 1<<20 {
		t.Fatalf("the write was received: its input has %d bytes", c.in.BufferSize())
	}
	held.isHeld = false
	for c.in.Buffered() < 1<<20 {
		h.turn(c)
	}
	held.isHeld = true
	runTurns(h, c)
	if c.in.Lacking() == 0 || c.takeOutput() != "" {
		t.Fatal("a write that had begun was received")
	}
	held.isHeld = false
	runTurns(h, c)
	if c.takeOutput() != "+OK\r\n" {
		t.Error("the write was not applied")
	}
}

// An idle connection must not keep the value of its last write alive.
func TestIdleConnectionDoesNotRetainLastValue(t *testing.T) {
	for _, inTransaction := range []bool{false, true} {
		h := newHarness(t)
		c := h.dial()
		h.rep.completesAtOnce = false
		if inTransaction {
			c.send("MULTI")
		}
		c.send("SET", "k", strings.Repeat("x", 2<<20))
		if inTransaction {
			c.send("EXEC")
		}
		runTurns(h, c)
		buffer := weak.Make(&h.rep.proposed[0].Buffer()[0])
		if err := h.rep.applyOldest(); err != nil {
			t.Fatal(err)
		}
		clear(h.rep.proposed[:1])
		h.rep.completesAtOnce = true
		h.dial().expect("+OK\r\n", "SET", "k", "small")
		runtime.GC()
		if buffer.Value() != nil {
			t.Errorf("in a transaction: %v; the overwritten value is still in memory", inTransaction)
		}
		runtime.KeepAlive(c)
	}
}

func TestBlockedCallsEndWhileWritesAreHeld(t *testing.T) {
	h := newHarness(t)
	gone, waiting, writer, operator := h.dial(), h.dial(), h.dial(), h.dial()
	gone.expectBlocks("BLPOP", "q", "0")
	waiting.expectBlocks("BLPOP", "q", "0")
	holdWrites(h)
	writer.send("SET", "k", "v")
	gone.Closed()
	operator.send("CLIENT", "UNBLOCK", strconv.FormatUint(waiting.id, 10))
	runTurns(h, writer, operator, waiting)
	got, want := writer.takeOutput()+operator.takeOutput()+waiting.takeOutput(), ":1\r\n*-1\r\n"
	if got != want || h.rep.eng.Blocked() != 0 {
		t.Errorf("the clients got %q, want %q, and %d calls still wait", got, want, h.rep.eng.Blocked())
	}
}
