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
			c.sock.writeCapacity = 0
		}
		for range 100 {
			h.turn(c)
		}
		if c.sock.closed != test.closed {
			t.Errorf("%s: closed: %v", test.name, c.sock.closed)
		}
	}
}

// The duration of this soft limit, 10 billion seconds, overflows an int64 of nanoseconds.
func TestHugeSoftLimitDurationDoesNotOverflow(t *testing.T) {
	h := newHarness(t, "--client-output-buffer-limit", "normal", "0", "1", "10000000000")
	c := h.dial()
	c.sock.writeCapacity = 0
	for range 3 {
		h.now.Mono += time.Hour
		c.sock.in = []byte("PING\r\n")
		h.turn(c)
	}
	if c.sock.closed {
		t.Error("the client was closed after three hours")
	}
}

// Each BLPOP in a pipeline waits for the previous one, so the calls take one turn each. While commits are immediate,
// the server gathers their replies into one write. It never delays a reply for a call that has to wait.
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
		if got := c.takeOutput(); got != strings.Repeat(reply, replies) {
			t.Fatalf("a turn sends %q, want %d replies", got, replies)
		}
	}
	pop(3)
	turn(0)
	turn(0)
	turn(3)

	pop(9)
	turn(0)
	h.now.Mono += replyDelayMax
	turn(2) // replyDelayMax has passed.
	turn(0)
	h.rep.completesAtOnce = false
	turn(1) // The next BLPOP is proposed but not applied, so the reply is sent.
	h.rep.completesAtOnce = true
	turn(0)
	turn(1) // The next BLPOP blocks, so the reply is sent.
}
