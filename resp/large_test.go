package resp

import (
	"fmt"
	"strings"
	"testing"
)

// The requests of a client run in their order, also around a large one; other
// clients do not wait for it.
func TestLargeCommandsKeepTheirOrder(t *testing.T) {
	h := newHarness(t)
	h.rep.atOnce = false
	c, other := h.dial(), h.dial()
	value := strings.Repeat("v", h.srv.writes.max+1)
	c.send("SET", "a", "1")
	c.send("SET", "b", value)
	c.send("APPEND", "b", "x")
	c.send("MULTI")
	c.send("SET", "c", value)
	c.send("INCR", "a")
	c.send("EXEC")
	c.send("STRLEN", "b")
	large := 0
	for range 300 {
		h.turn(c, other)
		if len(h.rep.queue) == 0 {
			h.rep.ticket++
			h.srv.ReadsReady(h.rep.ticket)
			continue
		}
		if h.rep.queue[0].Large() {
			large++
			other.expectSmall(h, large)
		}
		if err := h.rep.applyOne(); err != nil {
			t.Fatal(err)
		}
	}
	want := fmt.Sprintf("+OK\r\n+OK\r\n:%d\r\n+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n+OK\r\n:2\r\n:%d\r\n", len(value)+1, len(value)+1)
	if got := c.got(); got != want || large != 2 {
		t.Errorf("%d large batches; got %q, want %q", large, got, want)
	}
}

// expectSmall has another client write while a large batch is under way, whose
// proposal overtakes it.
func (c *testConn) expectSmall(h *harness, n int) {
	c.send("SET", "small", fmt.Sprint(n))
	h.turn(c)
	q := h.rep.queue
	if len(q) != 2 || q[1].Large() {
		h.t.Fatalf("%d batches are proposed, want the small one behind the large one", len(q))
	}
	q[0], q[1] = q[1], q[0]
	if err := h.rep.applyOne(); err != nil {
		h.t.Fatal(err)
	}
	h.turn(c)
	if got := c.got(); got != "+OK\r\n" {
		h.t.Errorf("the small write is answered %q", got)
	}
}
