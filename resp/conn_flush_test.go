package resp

import (
	"strings"
	"testing"
)

func TestStrangerWhoNeverReadsIsClosed(t *testing.T) {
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
		if c.sock.in = []byte(test.sent); !test.reads {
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
