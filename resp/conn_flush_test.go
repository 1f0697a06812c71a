package resp

import (
	"strings"
	"testing"
	"time"
)

func TestUnauthenticatedClientThatNeverReadsIsClosed(t *testing.T) {
	h := newHarness(t, "--requirepass", "secret")
	large := "AUTH secret\r\nSETRANGE k 500000 x\r\nGET k\r\n"
	for _, test := range []struct {
		name, sent string
		reads      bool
		closed     bool
	}{
		{"stranger", strings.Repeat("GET k\r\n", 20_000), false, true},
		{"stranger who reads", strings.Repeat("GET k\r\n", 20_000), true, false},
		{"stranger with a few requests", strings.Repeat("GET k\r\n", 100), false, false},
		{"user", large, false, false},
		{"user after RESET", large + "RESET\r\n", false, false},
	} {
		c := h.dial()
		c.sock.in = []byte(test.sent)
		if !test.reads {
			c.sock.room = 0
		}
		for range 100 {
			h.turn(c)
		}
		if c.sock.closed != test.closed {
			t.Errorf("%s: closed: %v", test.name, c.sock.closed)
		}
	}
}

// The time of a soft limit, in nanoseconds, may be more than an integer holds.
func TestHugeSoftLimitDurationDoesNotOverflow(t *testing.T) {
	h := newHarness(t, "--client-output-buffer-limit", "normal", "0", "1", "10000000000")
	c := h.dial()
	c.sock.room = 0
	for range 3 {
		h.now.Mono += time.Hour
		c.sock.in = []byte("PING\r\n")
		h.turn(c)
	}
	if c.sock.closed {
		t.Error("the client was closed after three hours")
	}
}

// A pipeline of barriers gets its replies in one write while commits are immediate, and never waits for a later one.
func TestPipelinedBarrierRepliesAreCoalesced(t *testing.T) {
	const reply = "*2\r\n$1\r\nl\r\n$1\r\nx\r\n"
	h := newHarness(t)
	c := h.dial()
	c.do("RPUSH", "l", "x", "x", "x", "x", "x", "x", "x")
	pop := func(n int) {
		for range n {
			c.send("BLPOP", "l", "0")
		}
	}
	turn := func(replies int) {
		t.Helper()
		h.turn(c)
		if got := c.got(); got != strings.Repeat(reply, replies) {
			t.Fatalf("a turn sends %q, want %d replies", got, replies)
		}
	}
	pop(3)
	turn(0)
	turn(0)
	turn(3)

	pop(9)
	turn(0)
	h.now.Mono += gatherTimeMax
	turn(2) // the time is over
	turn(0)
	h.rep.atOnce = false
	turn(1) // the next write is proposed, but not applied
	h.rep.atOnce = true
	turn(0)
	turn(1) // the next call blocks
}
