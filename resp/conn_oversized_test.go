package resp

import (
	"fmt"
	"strings"
	"testing"
)

const (
	oversizedReply = "-" + string(errOversized) + "\r\n"
	abortReply     = "-" + string(errExecAbort) + "\r\n"
)

// sendLarge sends a command whose last argument has so many MB. It returns the reply and the largest input buffer.
func sendLarge(c *testConn, name string, mb int) (reply string, buffer int) {
	c.sock.in = fmt.Appendf(nil, "*3\r\n$%d\r\n%s\r\n$1\r\nk\r\n$%d\r\n", len(name), name, mb<<20)
	c.h.rest(c)
	piece := make([]byte, 1<<20)
	for range mb {
		c.sock.in = piece
		c.h.rest(c)
		buffer = max(buffer, c.in.BufferSize())
	}
	c.sock.in = []byte("\r\n")
	c.h.rest(c)
	return c.got(), buffer
}

func TestOversizedRequestIsNotBuffered(t *testing.T) {
	c := newHarness(t, "--maxmemory", "1mb").dial()
	refused := func(name string) {
		t.Helper()
		if got, buffer := sendLarge(c, name, 34); got != oversizedReply || buffer > 1<<10 {
			t.Errorf("%s: got %q, with a buffer of %d bytes", name, got, buffer)
		}
	}
	refused("SET")
	c.expect(":0\r\n", "EXISTS", "k")

	c.expect("+OK\r\n", "MULTI")
	refused("SET")
	c.expect(abortReply, "EXEC")

	refused("WATCH")
	c.expect("+OK\r\n", "MULTI")
	c.expect("+QUEUED\r\n", "SET", "k", "1")
	c.expect("*-1\r\n", "EXEC")

	c.sock.in = []byte("*600001\r\n$3\r\nDEL\r\n" + strings.Repeat("$1\r\na\r\n", 600000) + "PING\r\n")
	c.h.rest(c)
	if got := c.got(); got != oversizedReply+"+PONG\r\n" {
		t.Errorf("many short arguments: got %q", got)
	}

	c.expect("+OK\r\n", "CONFIG", "SET", "maxmemory", "0")
	if got, _ := sendLarge(c, "EXISTS", 34); got != ":0\r\n" {
		t.Errorf("without maxmemory: got %q", got)
	}
}

// The ceiling of 1 MB is 33.125 MB. Large commands are refused by their headers, small ones when they are queued.
func TestOversizedTransactionIsFreed(t *testing.T) {
	c := newHarness(t, "--maxmemory", "1mb").dial()
	for _, step := range []struct{ size, fitting int }{{1 << 20, 33}, {32 << 10, 1053}} {
		value := strings.Repeat("x", step.size)
		c.expect("+OK\r\n", "MULTI")
		for i := range step.fitting + 2 {
			want := "+QUEUED\r\n"
			if i == step.fitting {
				want = oversizedReply
			}
			if got := c.do("SET", "k", value); got != want {
				t.Fatalf("command %d of %d bytes: got %q, want %q", i, step.size, got, want)
			}
		}
		if len(c.multi.steps) > 0 || c.multiMem() > 0 {
			t.Errorf("%d commands and %d bytes are still queued", len(c.multi.steps), c.multiMem())
		}
		c.expect(abortReply, "EXEC")
		c.expect(":0\r\n", "EXISTS", "k")
	}
}
