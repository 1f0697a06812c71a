package resp

import (
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/resp/client"
	"github.com/laurocaetano/foxtail/resp/internal/input"
)

// writePipeline returns a client that writes so many ECHO commands of 10 kB and reads nothing, and their replies.
func writePipeline(h *harness, commands int) (c *testConn, replies string) {
	c, text := h.dial(), strings.Repeat("e", 10_000)
	c.sock.in = []byte(strings.Repeat(string(client.AppendCommand(nil, "ECHO", text)), commands))
	c.sock.room = 0
	return c, strings.Repeat("$10000\r\n"+text+"\r\n", commands)
}

// runPipelines lets time pass for clients that begin to read when they have written everything.
func runPipelines(h *harness, d time.Duration, conns ...*testConn) {
	const tick = 5 * time.Millisecond
	for range d / tick {
		h.now.Mono += tick
		h.turn(conns...)
		for _, c := range conns {
			if len(c.sock.in) == 0 && c.sock.writeOn {
				c.sock.room = -1
				c.Writable()
			}
		}
	}
}

func TestPipelinesThatAreWrittenBeforeAnyReplyIsReadTakeTurns(t *testing.T) {
	h := newHarness(t, "--maxmemory", "1mb")
	conns := make([]*testConn, 6)
	want := ""
	for i := range conns {
		conns[i], want = writePipeline(h, 600) // Together they exceed the free memory.
	}
	for range 100 {
		runPipelines(h, input.TurnPeriod, conns...)
		if h.srv.clients.bytes > h.srv.replyMemory.free {
			t.Fatalf("the clients hold %d bytes", h.srv.clients.bytes)
		}
	}
	for i, c := range conns {
		if got := c.sock.out.String(); got != want || c.sock.closed {
			t.Errorf("client %d has %d of %d bytes, and is closed: %v", i, len(got), len(want), c.sock.closed)
		}
	}
	if n := h.srv.writes.uploads.Len(); n > 0 {
		t.Errorf("%d pipelines keep their claims", n)
	}
}

func TestPipelineBeyondTheInputLimitsIsDisconnected(t *testing.T) {
	for _, limit := range []string{"--maxmemory", "--client-query-buffer-limit"} {
		h := newHarness(t, limit, "1mb")
		c, _ := writePipeline(h, 1500)
		runPipelines(h, input.StallTime, c)
		if c.sock.closed || len(c.sock.in) == 0 {
			t.Errorf("%s: %d bytes are unread, and the connection is closed: %v", limit, len(c.sock.in), c.sock.closed)
		}
		runPipelines(h, input.StallTime, c)
		if !c.sock.closed {
			t.Errorf("%s: the client hangs", limit)
		}
	}
}

func TestPipelineOfASlowReaderIsNotReadAhead(t *testing.T) {
	h := newHarness(t)
	c, _ := writePipeline(h, 500)
	for range 100 {
		c.sock.room = 1000
		c.Writable()
		runPipelines(h, input.TurnPeriod/4, c)
	}
	if c.in.Buffered() > input.SmallMax || c.sock.closed {
		t.Errorf("%d bytes were read ahead, and the connection is closed: %v", c.in.Buffered(), c.sock.closed)
	}
}
