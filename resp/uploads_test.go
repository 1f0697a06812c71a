package resp

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/resp/client"
	"github.com/laurocaetano/foxtail/resp/internal/flow"
	"github.com/laurocaetano/foxtail/resp/internal/input"
)

// occupyBudget returns a client that has sent only part of a large request. On a node with maxmemory 1mb, that request
// reserves the whole memory budget for large requests.
func occupyBudget(h *harness) *testConn {
	c := h.dial()
	c.sock.in = fmt.Appendf(nil, "*2\r\n$6\r\nEXISTS\r\n$%d\r\n%s", 17<<20, make([]byte, 256<<10))
	h.runUntilIdle(c)
	return c
}

func passUploadTime(h *harness, d time.Duration, conns ...*testConn) {
	for range d / input.TurnPeriod {
		h.now.Mono += input.TurnPeriod
		h.turn(conns...)
	}
}

func chunkedRequest(line string, chunks int, chunk string) string {
	return webRequest(line, "", "Transfer-Encoding: chunked") +
		strings.Repeat(fmt.Sprintf("%x\r\n%s\r\n", len(chunk), chunk), chunks) + "0\r\n\r\n"
}

func TestEveryLargeRequestWaitsForTheBudget(t *testing.T) {
	tier.Medium(t)
	const pieces = 100
	piece := strings.Repeat("x", 30_000)
	value := strings.Repeat(piece, pieces)
	exists := func(keys ...string) string {
		return string(client.AppendCommand(nil, append([]string{"EXISTS"}, keys...)...))
	}
	for name, c := range map[string]struct{ request, reply string }{
		"one argument":     {exists(value), ":0\r\n"},
		"medium arguments": {exists(slices.Repeat([]string{piece}, pieces)...), ":0\r\n"},
		"transaction":      {"MULTI\r\n" + strings.Repeat(exists(piece), pieces) + "EXEC\r\n", "*100\r\n"},
		"HTTP with length": {webRequest("POST /exists", value), `{"result":0}`},
		"HTTP chunks":      {chunkedRequest("POST /exists", pieces, piece), `{"result":0}`},
		"HTTP JSON":        {webRequest("POST /pipeline", `[["EXISTS","`+value+`"]]`), `[{"result":0}]`},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHarness(t, "--maxmemory", "1mb")
			holder := occupyBudget(h)
			plain := h.dial()
			web := h.dialHTTP()
			sock := plain.sock
			run := func() { runTurns(h, plain) }
			if strings.HasPrefix(name, "HTTP") {
				sock, run = web.sock, func() { web.send("") }
			}
			sock.in = []byte(c.request)
			run()
			if len(sock.in) < len(value)/2 || h.srv.gate.Holds(flow.Upload) != 1 {
				t.Fatalf("only %d bytes are unread", len(sock.in))
			}
			h.dial().expect(":0\r\n", "EXISTS", value[:500_000]) // A medium-sized request does not wait for the budget.
			holder.Closed()
			run()
			if !strings.Contains(sock.out.String(), c.reply) {
				t.Errorf("got %.200q, want %q", sock.out.String(), c.reply)
			}
			passUploadTime(h, time.Second)
			if h.srv.writes.uploads.Len() > 0 {
				t.Error("the request keeps its claim after its reply")
			}
		})
	}
}

func TestStalledUploadEndsOnlyWhileOthersWait(t *testing.T) {
	h := newHarness(t, "--maxmemory", "1mb")
	holder, next := occupyBudget(h), h.dial()
	passUploadTime(h, time.Minute, holder)
	next.send("EXISTS", strings.Repeat("x", 3<<20))
	for range 15 {
		holder.sock.in = make([]byte, input.StrideBytes)
		passUploadTime(h, input.StallTime-time.Second, holder, next)
	}
	if holder.sock.closed || !next.queue.Has(flow.Upload) {
		t.Fatalf("a slow upload has lost its memory; its connection is closed: %v", holder.sock.closed)
	}
	for range 6 {
		holder.sock.in = []byte("x")
		passUploadTime(h, time.Second, holder, next)
	}
	if got := next.takeOutput(); !holder.sock.closed || got != ":0\r\n" {
		t.Errorf("the waiting client got %q; the stalled connection is closed: %v", got, holder.sock.closed)
	}
}

func TestOversizedHTTPBodyIsRefused(t *testing.T) {
	for _, request := range []string{
		webRequest("PUT /kv/k", "", "Content-Length: 40000000"),
		webRequest("PUT /kv/k", "", "Transfer-Encoding: chunked") + "3000000\r\nx",
	} {
		c := newHarness(t, "--maxmemory", "1mb").dialHTTP()
		c.send(request)
		if !strings.Contains(c.response("PUT"), input.ErrOversized) {
			t.Errorf("%q was not refused", request)
		}
	}
}

func TestManyArgumentsAreAnnouncedAndSplitInTheBackground(t *testing.T) {
	tier.Medium(t)
	h := newHarness(t)
	c := h.dial()
	large := strings.Repeat("k", 300_000)
	c.expect("+OK\r\n", "MSET", "k", "1", large, "2")
	var jobs []func()
	var extra time.Duration
	h.srv.background = func(work, done func()) { jobs = append(jobs, work, done) }
	h.srv.writes.uploads.Extend = func(d, _ time.Duration) { extra = d }
	h.rep.completesAtOnce = false // The read stays queued until its ReadIndex round completes.
	c.send(slices.Concat([]string{"EXISTS", large}, slices.Repeat([]string{"k"}, input.ManyArgs), []string{large})...)
	for range 200 {
		h.rep.completeReadRound()
		for h.turn(c); len(jobs) > 0; jobs = jobs[1:] {
			jobs[0]()
		}
	}
	if got, want := c.takeOutput(), fmt.Sprintf(":%d\r\n", input.ManyArgs+2); got != want || extra < time.Second/2 {
		t.Errorf("got %q, want %q; the election timeout is longer by %v", got, want, extra)
	}
}

// writePipeline returns a client that sends the given number of 10 kB ECHO commands without reading, and the expected
// replies.
func writePipeline(h *harness, commands int) (c *testConn, replies string) {
	c, text := h.dial(), strings.Repeat("e", 10_000)
	c.sock.in = []byte(strings.Repeat(string(client.AppendCommand(nil, "ECHO", text)), commands))
	c.sock.writeCapacity = 0
	return c, strings.Repeat("$10000\r\n"+text+"\r\n", commands)
}

// runPipelines advances the clock by d. Each client starts to read its replies only when it has sent its whole
// pipeline.
func runPipelines(h *harness, d time.Duration, conns ...*testConn) {
	const tick = 5 * time.Millisecond
	for range d / tick {
		h.now.Mono += tick
		h.turn(conns...)
		for _, c := range conns {
			if len(c.sock.in) == 0 && c.sock.wantsWrite {
				c.sock.writeCapacity = -1
				c.Writable()
			}
		}
	}
}

func TestPipelinesThatAreWrittenBeforeAnyReplyIsReadTakeTurns(t *testing.T) {
	tier.Medium(t)
	h := newHarness(t, "--maxmemory", "1mb")
	conns := make([]*testConn, 6)
	want := ""
	for i := range conns {
		conns[i], want = writePipeline(h, 600) // Together, the pipelines exceed the free memory.
	}
	for range 100 {
		runPipelines(h, input.TurnPeriod, conns...)
		if h.srv.clients.memoryBytes > h.srv.replyMemory.freeBytes {
			t.Fatalf("the clients hold %d bytes", h.srv.clients.memoryBytes)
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
	tier.Medium(t)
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
		c.sock.writeCapacity = 1000
		c.Writable()
		runPipelines(h, input.TurnPeriod/4, c)
	}
	if c.in.Buffered() > input.SmallMax || c.sock.closed {
		t.Errorf("%d bytes were read ahead, and the connection is closed: %v", c.in.Buffered(), c.sock.closed)
	}
}
