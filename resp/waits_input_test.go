package resp

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/resp/internal/flow"
)

// A client sends a file and closes its side, as nc does. However long flow control holds a request, all are applied.
func TestBulkLoadSurvivesEveryWaitForFlowControl(t *testing.T) {
	const writes = 20_000
	for _, wait := range []flow.Wait{flow.Order, flow.LongEntry, flow.Contention, flow.Memory, flow.Upload, flow.Turn,
		flow.Ticket, flow.Entry, flow.RemoteWrite} {
		t.Run(wait.String(), func(t *testing.T) {
			w := newWaitWorld(newShardPair(t), pathLocal)
			c := waitCases[wait]
			before := c.begin(w, wait)
			w.send(slices.Repeat([]string{"INCRBY total 1"}, writes)...)
			w.sock.eof = true
			w.pass(2 * silenceMax)
			if w.conn.in.Buffered() > readAheadMin {
				t.Errorf("%d bytes were read ahead, so TCP does not slow the client down", w.conn.in.Buffered())
			}
			c.end(w)
			got := w.replies()
			if len(got) != before+1+writes || got[len(got)-1] != fmt.Sprint(writes) || !w.sock.closed {
				t.Errorf("%d replies, want %d; the connection is closed: %v", len(got), before+1+writes, w.sock.closed)
			}
		})
	}
}

// A blocked or paused client is read on, so its end is seen behind any amount of input. If the client stays, the input
// runs afterwards, although its buffer has grown in the background meanwhile.
func TestInputBehindAnUnboundedWaitIsReadAhead(t *testing.T) {
	const writes = 3000
	for _, wait := range []flow.Wait{flow.Pause, flow.Element, flow.Acks, flow.RemoteElement, flow.RemoteAcks} {
		for _, leaves := range []bool{false, true} {
			t.Run(fmt.Sprint(wait, "/", leaves), func(t *testing.T) {
				w := newWaitWorld(newShardPair(t), pathLocal)
				c := waitCases[wait]
				c.begin(w, wait)
				w.send(slices.Repeat([]string{"APPEND log " + strings.Repeat("x", 1000)}, writes)...)
				w.sock.eof = leaves
				w.pass(silenceMax + time.Second)
				if len(w.sock.in) > 0 || w.sock.closed != leaves {
					t.Errorf("%d bytes are unread, and the connection is closed: %v", len(w.sock.in), w.sock.closed)
				}
				c.end(w)
				got := w.replies()
				if leaves {
					c.checkData(w, "dropped")
				} else if len(got) != 1+writes || got[writes] != fmt.Sprint(writes*1000) {
					t.Errorf("%d replies, want %d", len(got), 1+writes)
				}
			})
		}
	}
}

// The wait ends while a larger input buffer is being made from a copy of the input. No request may run twice.
func TestWaitEndsWhileTheInputBufferGrows(t *testing.T) {
	const writes = 3000
	w := newWaitWorld(newShardPair(t), pathLocal)
	c := waitCases[flow.Element]
	c.begin(w, flow.Element)
	w.stallsJobs = true
	w.send(slices.Repeat([]string{"APPEND log " + strings.Repeat("x", 1000)}, writes)...)
	w.pass(time.Second)
	if !w.conn.in.Growing() {
		t.Fatal("the input buffer does not grow in the background")
	}
	c.release(w)
	w.pass(100 * time.Millisecond)
	w.stallsJobs = false
	w.pass(time.Second)
	if got := w.replies(); len(got) != 1+writes || got[writes] != fmt.Sprint(writes*1000) {
		t.Errorf("%d replies, want %d", len(got), 1+writes)
	}
}

// The arguments of a large held request stay in the input buffer, and must survive what is read behind them.
func TestHeldArgumentsSurviveTheInputBehindThem(t *testing.T) {
	h := newHarness(t)
	admin, c := h.dial(), h.dial()
	admin.expect("+OK\r\n", "CLIENT", "PAUSE", "100000", "WRITE")
	members := numbers(60_000)
	c.expect("", append([]string{"RPUSH", "list"}, members...)...)
	for range 100 {
		c.expect("", "ECHO", strings.Repeat("e", 10_000))
	}
	admin.expect("+OK\r\n", "CLIENT", "UNPAUSE")
	h.rest(c)
	admin.expect("$1\r\n0\r\n", "LINDEX", "list", "0")
	admin.expect("$5\r\n59998\r\n", "LINDEX", "list", "-1")
}

func TestInputOfAWaitingClientIsLimited(t *testing.T) {
	h := newHarness(t, "--client-query-buffer-limit", "1mb", "--requirepass", "p")
	admin := h.dial()
	blocked := h.dial()
	stranger := h.dial()
	web := h.dialHTTP()
	admin.expect("+OK\r\n", "AUTH", "p")
	blocked.expect("+OK\r\n", "AUTH", "p")
	flood := strings.Repeat("PING\r\n", 400_000)

	blocked.block("BLPOP", "jobs", "0")
	blocked.sock.in = []byte(flood)
	h.rest(blocked)
	web.send(webRequest("POST /", `["BLPOP","jobs","0"]`, "Authorization: Basic ZGVmYXVsdDpw") + flood)
	if !blocked.sock.closed || !web.sock.closed || h.rep.eng.Blocked() != 0 {
		t.Errorf("closed: %v, by HTTP: %v; %d calls wait", blocked.sock.closed, web.sock.closed, h.rep.eng.Blocked())
	}

	admin.expect("+OK\r\n", "CLIENT", "PAUSE", "100000", "ALL")
	stranger.send("AUTH", "guess")
	stranger.sock.in = append(stranger.sock.in, flood...)
	h.rest(stranger)
	if stranger.in.Buffered() > 2*readAheadMin {
		t.Errorf("%d bytes were read from a client that has not logged in", stranger.in.Buffered())
	}
}

func TestDisconnectedPipeliningHTTPClientPopsNothing(t *testing.T) {
	w := newWaitWorld(newShardPair(t), pathHTTP)
	c := waitCases[flow.Element]
	c.begin(w, flow.Element)
	for range 1000 {
		w.send("PING")
	}
	w.sock.eof = true
	w.pass(200 * time.Millisecond)
	c.end(w)
	c.checkData(w, "dropped")
}

// Only the other shard knows whether a call waits there. A call that finds an element must reach a half-closed client.
func TestHalfClosedClientGetsTheElementsThatAnotherShardHas(t *testing.T) {
	w := newWaitWorld(newShardPair(t), pathLocal)
	w.place(0, 2)
	w.send("RPUSH jobs a b", "BLPOP jobs 0", "BLPOP jobs 0", "BLPOP jobs 0", "SET n 1")
	w.sock.eof = true
	w.pass(time.Second)
	got := w.replies()
	if !slices.Equal(got, []string{"2", "array", "array"}) || !w.sock.closed || w.exists(w.far, "n") {
		t.Errorf("the replies are %q, and the connection is closed: %v", got, w.sock.closed)
	}
}

// Input that was read ahead must not hold the loop when its wait is over, even if it causes no replies.
func TestInputThatWasReadAheadIsParsedOverSeveralTurns(t *testing.T) {
	h := newHarness(t)
	admin, c := h.dial(), h.dial()
	c.do("CLIENT", "REPLY", "OFF")
	c.do("BLPOP", "jobs", "0")
	c.sock.in = []byte(strings.Repeat("ECHO "+strings.Repeat("e", 100)+"\r\n", 40_000))
	h.rest(c)
	admin.send("RPUSH", "jobs", "j")
	h.turn(admin)
	if c.in.Buffered() < 2*parseSizeMax {
		t.Errorf("one turn has parsed all but %d bytes", c.in.Buffered())
	}
	h.rest(c)
	if c.in.Buffered() != 0 {
		t.Errorf("%d bytes were never parsed", c.in.Buffered())
	}
}

// A reader at a follower sends its next requests before the earlier ones have their replies.
func TestHeapStaysFlatWhileTheQueueIsNeverEmpty(t *testing.T) {
	const rounds, reads = 10_000, 100
	h := newHarness(t)
	h.rep.atOnce = false
	c := h.dial()
	for range reads {
		c.send("GET", strings.Repeat("k", 100))
	}
	batch := c.sock.in
	early := uint64(0)
	heap := func() uint64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return m.HeapAlloc
	}
	for round := range rounds {
		c.sock.in = batch
		h.turn(c)
		h.rep.ticket++
		h.srv.ReadsReady(h.rep.ticket - 1)
		if c.queue.Empty() {
			t.Fatal("the queue has become empty")
		}
		c.sock.out.Reset()
		if round == rounds/10 {
			early = heap()
		}
	}
	if late := heap(); late > early+4<<20 {
		t.Errorf("the heap has grown from %d to %d bytes over %d requests", early, late, rounds*reads)
	}
	runtime.KeepAlive(c)
}

// The time until Silence begins when the input ends, however long the request has waited before.
func TestSilenceTimeoutStartsAtEndOfInput(t *testing.T) {
	for _, wait := range []flow.Wait{flow.Pause, flow.Acks, flow.RemoteRead, flow.RemoteAcks} {
		t.Run(wait.String(), func(t *testing.T) {
			w := newWaitWorld(newShardPair(t), pathLocal)
			c := waitCases[wait]
			c.begin(w, wait)
			w.pass(silenceMax + time.Second)
			w.sock.eof = true
			w.pass(silenceMax / 2)
			c.end(w)
			if got := w.replies(); !slices.Equal(got, []string{c.reply}) {
				t.Errorf("the replies are %q, want %q", got, c.reply)
			}
		})
	}
}

// The client has left, so the requests behind its call must not run, even if the other shard never confirms the end.
func TestRequestsBehindAnAbandonedCallAtAnotherShardNeverRun(t *testing.T) {
	for _, isStalled := range []bool{false, true} {
		t.Run(fmt.Sprint(isStalled), func(t *testing.T) {
			w := newWaitWorld(newShardPair(t), pathLocal)
			c := waitCases[flow.RemoteElement]
			c.begin(w, flow.RemoteElement)
			w.send("SET n 1")
			w.pass(silenceMax + time.Second)
			w.sock.eof, w.stallsFar = true, isStalled
			w.pass(silenceMax + time.Second)
			c.end(w)
			if w.exists(w.far, "n") || !w.sock.closed {
				t.Errorf("the replies are %q, and the connection is closed: %v", w.replies(), w.sock.closed)
			}
		})
	}
}

// A large write that is paused keeps its memory, so the next one must not be received meanwhile.
func TestPausedUploadKeepsItsTurn(t *testing.T) {
	const size = 17 << 20 // Two exceed the free memory.
	h := newHarness(t, "--maxmemory", "1mb")
	admin, first, second := h.dial(), h.dial(), h.dial()
	admin.expect("+OK\r\n", "CLIENT", "PAUSE", "100000", "WRITE")
	for _, c := range []*testConn{first, second} {
		c.send("SET", "k", strings.Repeat("x", size))
		h.rest(c)
	}
	if !first.queue.Has(flow.Pause) || second.in.BufferSize() >= size {
		t.Errorf("the second client has an input of %d bytes", second.in.BufferSize())
	}
	admin.expect("+OK\r\n", "CLIENT", "UNPAUSE")
	runTurns(h, first, second)
	if second.queue.Has(flow.Upload) {
		t.Error("the second client still waits after the pause")
	}
}

// Input that was read ahead takes the same memory as uploads do.
func TestUploadsLeaveRoomForInputThatWasReadAhead(t *testing.T) {
	const size = 7_800_000 // Two fit into the budget, but not beside the input of the blocked client.
	h := newHarness(t, "--maxmemory", "1mb")
	blocked, first, second := h.dial(), h.dial(), h.dial()
	blocked.block("BLPOP", "jobs", "0")
	blocked.sock.in = []byte(strings.Repeat("PING\r\n", size/6))
	runTurns(h, blocked)
	h.rest(blocked)
	if blocked.in.Buffered() < size {
		t.Fatalf("only %d bytes were read ahead", blocked.in.Buffered())
	}
	for _, c := range []*testConn{first, second} {
		c.send("ECHO", strings.Repeat("x", size))
		c.sock.in = c.sock.in[:1<<20]
		runTurns(h, c)
	}
	if first.in.BufferSize() < size || second.in.BufferSize() >= size {
		t.Errorf("the uploads have %d and %d bytes", first.in.BufferSize(), second.in.BufferSize())
	}
}

// A large argument of a held request stays in the input, and must count only once against maxmemory-clients.
func TestHeldArgumentCountsOnce(t *testing.T) {
	h := newHarness(t, "--maxmemory-clients", "6mb")
	admin, c := h.dial(), h.dial()
	admin.expect("+OK\r\n", "CLIENT", "PAUSE", "100000", "WRITE")
	c.send("SET", "k", strings.Repeat("x", 4<<20))
	h.rest(c)
	if c.sock.closed || c.memory() < 4<<20 {
		t.Errorf("the client counts with %d bytes, and is closed: %v", c.memory(), c.sock.closed)
	}
}

// A short pause must not cost a half-closed HTTP client the requests that it has pipelined behind the paused one.
func TestHalfClosedHTTPPipelineSurvivesAShortPause(t *testing.T) {
	const requests = 50
	w := newWaitWorld(newShardPair(t), pathHTTP)
	c := waitCases[flow.Pause]
	c.begin(w, flow.Pause)
	for range requests - 1 {
		w.send("INCR n")
	}
	w.sock.eof = true
	w.pass(silenceMax / 2)
	c.end(w)
	w.pass(time.Second)
	if got := strings.Count(w.sock.out.String(), "200 OK"); got != requests || !w.sock.closed {
		t.Errorf("%d responses, want %d; the connection is closed: %v", got, requests, w.sock.closed)
	}
}
