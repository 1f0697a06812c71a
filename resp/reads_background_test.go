package resp

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/internal/stream"
)

// backgroundJobs queues the server's background jobs until the test runs them.
type backgroundJobs []func()

func newBackgroundHarness(t *testing.T) (*harness, *backgroundJobs) {
	h := newHarness(t)
	b := &backgroundJobs{}
	h.srv.background = func(work, done func()) { *b = append(*b, func() { work(); done() }) }
	var mset []string
	for i := range 5000 {
		mset = append(mset, fmt.Sprintf("key:%05d", i), "v")
	}
	c := h.dial()
	c.expect("+OK\r\n", append([]string{"MSET"}, mset...)...)
	// The set has the 5000 key names, "v" and 4999 numbers.
	c.expect(":10000\r\n", append([]string{"SADD", "set"}, append(mset, numbers(5000)...)...)...)
	return h, b
}

func numbers(n int) (words []string) {
	for i := range n - 1 {
		words = append(words, fmt.Sprint(i))
	}
	return words
}

// A long read runs in the background on the data as of its position in the pipeline. It delays only its own connection,
// and its reply keeps its place in the order.
func TestBackgroundReadKeepsOrderAndBlocksNoOtherClient(t *testing.T) {
	h, b := newBackgroundHarness(t)
	c, other := h.dial(), h.dial()
	c.send("SET", "mine", "1")
	c.send("KEYS", "*")
	c.send("SMEMBERS", "set")
	c.send("ECHO", "after")
	h.runUntilIdle(c)
	if got := c.takeOutput(); got != "+OK\r\n" || len(*b) != 1 {
		t.Fatalf("before the read has ended: %q, %d beside", got, len(*b))
	}
	other.expect("+OK\r\n", "SET", "later", "1")
	other.expect(":1\r\n", "DEL", "key:00000")
	other.expect(":1\r\n", "SADD", "set", "later")
	for _, want := range []string{"*5002\r\n$9\r\nkey:00000\r\n", "*10001\r\n"} {
		if len(*b) != 1 {
			t.Fatalf("%d beside", len(*b))
		}
		run := (*b)[0]
		*b = nil
		run()
		h.runUntilIdle(c)
		got := c.takeOutput()
		if !strings.HasPrefix(got, want) || strings.Contains(want, "5002") && strings.Contains(got, "later") {
			t.Errorf("got %.60q of %d bytes, want %q...", got, len(got), want)
		}
		if want == "*10001\r\n" && !strings.HasSuffix(got, "$5\r\nafter\r\n") {
			t.Errorf("what follows is not answered: %.40q", got[len(got)-20:])
		}
	}
}

// A background read whose client has disconnected or turned replies off must leave no running or waiting job behind.
func TestAbandonedBackgroundReadUsesNoReader(t *testing.T) {
	h, b := newBackgroundHarness(t)
	c := h.dial()
	c.expect("", "CLIENT", "REPLY", "OFF")
	c.send("KEYS", "*")
	c.send("CLIENT", "REPLY", "ON")
	h.runUntilIdle(c)
	gone := h.dial()
	gone.send("KEYS", "*")
	h.runUntilIdle(gone)
	gone.Closed()
	for len(*b) > 0 {
		run := (*b)[0]
		*b = (*b)[1:]
		run()
	}
	h.runUntilIdle(c)
	if got := c.takeOutput(); got != "+OK\r\n" {
		t.Errorf("got %.60q", got)
	}
	if len(h.srv.backgroundReads.running) != 0 || len(h.srv.backgroundReads.waiting) != 0 {
		t.Errorf("%+v is left", h.srv.backgroundReads)
	}
	c.expect("$1\r\nv\r\n", "GET", "key:00001")
}

// Whether MGET runs in the background depends on the size of the values, not only on the number of keys.
func TestMgetWithLargeValuesRunsInBackground(t *testing.T) {
	tier.Medium(t)
	h, b := newBackgroundHarness(t)
	c := h.dial()
	c.expect("+OK\r\n", "SET", "big", strings.Repeat("x", 60_000))
	get := func(key string, n int) string {
		c.send(append([]string{"MGET"}, strings.Fields(strings.Repeat(key+" ", n))...)...)
		h.runUntilIdle(c)
		return c.takeOutput()
	}
	if got := get("key:00001", 1000); got != "*1000\r\n"+strings.Repeat("$1\r\nv\r\n", 1000) || len(*b) != 0 {
		t.Errorf("small values: got %.20q, %d beside", got, len(*b))
	}
	if got := get("big", 100); got != "" || len(*b) != 1 {
		t.Fatalf("big values: got %.20q, %d beside", got, len(*b))
	}
	(*b)[0]()
	h.turn(c)
	got := c.takeOutput()
	for part := got; part != ""; got += part { // Each write sends about half a megabyte.
		c.Writable()
		part = c.takeOutput()
	}
	if want := "*100\r\n" + strings.Repeat("$60000\r\n"+strings.Repeat("x", 60_000)+"\r\n", 100); got != want {
		t.Errorf("got %.20q of %d bytes", got, len(got))
	}
}

// A long read-only transaction runs in the background as a whole, on one consistent view of the data.
func TestLongReadOnlyTransactionRunsInBackground(t *testing.T) {
	h, b := newBackgroundHarness(t)
	c, other := h.dial(), h.dial()
	for _, cmd := range []string{"MULTI", "GET key:00001", "EXEC"} {
		c.do(strings.Fields(cmd)...)
	}
	if len(*b) != 0 {
		t.Error("a short transaction runs beside")
	}
	for _, cmd := range []string{"MULTI", "GET key:00001", "KEYS *", "SMEMBERS set", "EXEC"} {
		c.send(strings.Fields(cmd)...)
	}
	c.send("ECHO", "after")
	h.runUntilIdle(c)
	if got := c.takeOutput(); got != "+OK\r\n"+strings.Repeat("+QUEUED\r\n", 3) || len(*b) != 1 {
		t.Fatalf("before the reads have ended: %q, %d beside", got, len(*b))
	}
	other.expect(":1\r\n", "DEL", "key:00000")
	other.expect(":1\r\n", "SADD", "set", "later")
	(*b)[0]()
	h.runUntilIdle(c)
	got := c.takeOutput()
	if !strings.HasPrefix(got, "*3\r\n$1\r\nv\r\n*5001\r\n$9\r\nkey:00000\r\n") ||
		!strings.Contains(got, "*10000\r\n") ||
		strings.Contains(got, "later") || !strings.HasSuffix(got, "$5\r\nafter\r\n") {
		t.Errorf("got %.60q of %d bytes", got, len(got))
	}
}

// WATCH waits for a ReadIndex round like any read, but never runs in the background.
func TestWatchWaitsForTheLeader(t *testing.T) {
	h, _ := newBackgroundHarness(t)
	c := h.dial()
	h.rep.completesAtOnce = false
	c.send("WATCH", "key:00000")
	h.turn(c)
	if got := c.takeOutput(); got != "" {
		t.Fatalf("before the leader is confirmed: %q", got)
	}
	h.rep.completeReadRound()
	h.turn(c)
	if got := c.takeOutput(); got != "+OK\r\n" {
		t.Errorf("got %q", got)
	}
}

func (c *testConn) sendLines(lines ...string) {
	for _, line := range lines {
		c.send(strings.Fields(line)...)
	}
}

// runAll runs background work until there is none left.
func (b *backgroundJobs) runAll(h *harness, conns ...*testConn) {
	for h.runUntilIdle(conns...); len(*b) > 0; h.runUntilIdle(conns...) {
		b.runFirst()
	}
}

func (b *backgroundJobs) runFirst() {
	run := (*b)[0]
	*b = (*b)[1:]
	run()
}

func wantNoJobs(t *testing.T, h *harness) {
	t.Helper()
	if b := &h.srv.backgroundReads; len(b.running)+len(b.waitingScans)+b.earlyViewCount != 0 {
		t.Errorf("%d reads still run, %d scans wait, and %d views are frozen", len(b.running),
			len(b.waitingScans), b.earlyViewCount)
	}
}

// A pipeline replies the same with and without background reads, although its writes do not wait for them.
func TestBackgroundReadsDoNotChangePipelineReplies(t *testing.T) {
	tier.Medium(t)
	for _, kind := range []struct{ add, read string }{
		{"SADD k %d", "SMEMBERS k"}, {"RPUSH k %d", "LRANGE k 0 -1"}, {"HSET k %d v", "HGETALL k"},
		{"ZADD k 1 %d", "ZRANGE k 0 -1"}, {"XADD k %d-1 f v", "XRANGE k - +"},
	} {
		var replies [2]string
		for i := range replies {
			h := newHarness(t)
			b := &backgroundJobs{}
			c, other := h.dial(), h.dial()
			for n := range 5000 {
				c.sendLines(fmt.Sprintf(kind.add, n+1))
			}
			h.runUntilIdle(c)
			c.takeOutput()
			if i == 1 {
				h.srv.background = func(work, done func()) { *b = append(*b, func() { work(); done() }) }
			}
			add := func(n int) string { return fmt.Sprintf(kind.add, 6000+n) }
			c.sendLines(add(1), kind.read, add(2), "EXISTS done", "PUBLISH ch m", kind.read, "MULTI", kind.read, "EXEC",
				add(3), "DEL k", "SET done 1", kind.read)
			h.runUntilIdle(c)
			other.expect(":1\r\n", "EXISTS", "done")
			if frozen := h.srv.backgroundReads.earlyViewCount; frozen != 3*i {
				t.Errorf("%s: %d views are frozen", kind.read, frozen)
			}
			b.runAll(h, c)
			for range 10 {
				c.Writable()
				b.runAll(h, c)
			}
			replies[i] = c.takeOutput()
			wantNoJobs(t, h)
		}
		if replies[0] != replies[1] {
			t.Errorf("%s: %d bytes on the loop, %d in the background", kind.read, len(replies[0]), len(replies[1]))
		}
	}
}

func TestManyLongReadsHoldBackWrites(t *testing.T) {
	h, b := newBackgroundHarness(t)
	c := h.dial()
	for range 3 * readsBeforeWriteMax {
		c.sendLines("INCR n", "SMEMBERS set")
	}
	c.sendLines("BLPOP none 0")
	h.runUntilIdle(c)
	if h.srv.backgroundReads.earlyViewCount != readsBeforeWriteMax {
		t.Errorf("%d views are frozen", h.srv.backgroundReads.earlyViewCount)
	}
	c.Closed()
	b.runAll(h)
	wantNoJobs(t, h)
}

func TestLongReadInTransactionWithSessionCommands(t *testing.T) {
	h, b := newBackgroundHarness(t)
	c, other := h.dial(), h.dial()
	c.sendLines("MULTI", "ECHO a", "KEYS key:*0000", "ECHO b", "GET key:00000", "SELECT 1",
		"GET key:00000", "EXEC", "DBSIZE")
	h.runUntilIdle(c)
	if len(*b) != 1 || strings.Contains(c.takeOutput(), "*") {
		t.Fatalf("%d reads run in the background", len(*b))
	}
	other.expect(":1\r\n", "DEL", "key:00000")
	b.runAll(h, c)
	if got := c.takeOutput(); got != "*6\r\n$1\r\na\r\n*1\r\n$9\r\nkey:00000\r\n$1\r\nb\r\n$1\r\nv\r\n+OK\r\n$-1\r\n:0\r\n" {
		t.Errorf("got %q", got)
	}
	wantNoJobs(t, h)
}

func TestLongReadEndsWithItsClient(t *testing.T) {
	wants := map[time.Duration]string{0: "*10000\r\n", halfClosedIdleMax: "-" + string(errReadAbandoned)}
	for waited, want := range wants {
		h, b := newBackgroundHarness(t)
		c := h.dial()
		c.sendLines("SMEMBERS set", "PING")
		h.runUntilIdle(c)
		c.sock.eof = true
		h.runUntilIdle(c)
		h.now.Mono += waited
		b.runAll(h, c)
		if got := c.takeOutput(); !strings.HasPrefix(got, want) || !strings.HasSuffix(got, "+PONG\r\n") ||
			!c.sock.closed {
			t.Errorf("%v after the end of the input: got %.80q", waited, got)
		}
		wantNoJobs(t, h)
	}
}

func TestNewReadPreemptsALongOne(t *testing.T) {
	h, b := newBackgroundHarness(t)
	reads := &h.srv.backgroundReads
	var conns []*testConn
	for range readsRunningMax + 1 {
		conns = append(conns, h.dial())
		conns[len(conns)-1].do("SMEMBERS", "set")
	}
	for _, j := range reads.running {
		reads.cpus.Run(func() {
			for range readTrialSlices {
				j.goroutine.Yield(reads.cpus)
			}
		})
	}
	h.now.Mono += readsCheckPeriod
	h.runUntilIdle()
	(*b)[readsProtectedMax]() // This job has been preempted, so it returns immediately.
	(*b)[readsProtectedMax] = func() {}
	newest := reads.running[len(reads.running)-1]
	if newest.conn != conns[readsRunningMax].Conn || len(reads.waiting) != 1 {
		t.Fatalf("the new read has not started, and %d wait", len(reads.waiting))
	}
	b.runAll(h, conns...)
	for i, c := range conns {
		if got := c.takeOutput(); !strings.HasPrefix(got, "*10000\r\n") || strings.Count(got, "$") != 10000 {
			t.Errorf("client %d got %.40q", i, got)
		}
	}
	wantNoJobs(t, h)
}

func TestLongScansTakeTurnsUnderAMemoryLimit(t *testing.T) {
	h, b := newBackgroundHarness(t)
	h.rep.status.Level = engine.Level
	h.dial().do("SADD", "set", "one more")
	h.srv.lim.maxMemory = 1 << 30
	var scanners []*testConn
	for i := range 3 * scansRunningMax {
		scanners = append(scanners, h.dial())
		scanners[i].do("SSCAN", "set", "0", "COUNT", "2147483647")
	}

	other := h.dial()
	other.do("SMEMBERS", "set")
	if got := len(h.srv.backgroundReads.running); got != scansRunningMax+1 {
		t.Errorf("%d reads run, want %d scans and SMEMBERS", got, scansRunningMax)
	}

	b.runAll(h, append(scanners, other)...)
	for i, c := range scanners {
		if got := c.takeOutput(); !strings.HasPrefix(got, "*2\r\n$1\r\n0\r\n*10001\r\n") {
			t.Errorf("client %d got %.40q", i, got)
		}
	}
	wantNoJobs(t, h)
}

// The clock advances by a millisecond each time the server reads it, so one turn has time for only a few reads.
func TestPipelineOfReadsYields(t *testing.T) {
	// After SET, the reads run from the queue instead of immediately.
	for _, first := range []string{"PING", "SET k v"} {
		h := newHarness(t)
		now := time.Duration(0)
		h.srv.clock = func() time.Duration { now += time.Millisecond; return now }
		c := h.dial()
		c.sendLines(first)
		for range 50 {
			c.sendLines("SINTERCARD 1 none")
		}
		h.turn(c)
		got := c.takeOutput()
		if n := strings.Count(got, ":0"); n == 0 || n > 4 {
			t.Errorf("after %s, %d reads ran in one turn", first, n)
		}
		h.runUntilIdle(c)
		if strings.Count(got+c.takeOutput(), ":0") != 50 {
			t.Errorf("after %s, some reads have no reply", first)
		}
	}
}

// The clock advances by a millisecond each time the server reads it. Running one read for each of the 200 clients in a
// single turn would therefore delay the Raft heartbeats by 200 ms.
func TestReadsOfManyClientsTakeTurns(t *testing.T) {
	const clients, each = 200, 20
	const perTurnMax = 2 * (int(allReadsSliceMax/time.Millisecond) + 2)
	for name, test := range map[string]struct {
		lines       []string
		needsQuorum bool
	}{
		"at once":        {[]string{"SINTERCARD 1 none"}, false},
		"in a series":    {[]string{"BITCOUNT none"}, false},
		"after a quorum": {[]string{"SINTERCARD 1 none"}, true},
		"transactions":   {[]string{"MULTI", "SINTERCARD 1 none", "EXEC"}, false},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHarness(t)
			now := time.Duration(0)
			h.srv.clock = func() time.Duration { now += time.Millisecond; return now }
			var conns []*testConn
			for range clients {
				c := h.dial()
				c.do("BITCOUNT", "none") // The fast path for a series needs the same command before it.
				c.sendLines(slices.Repeat(test.lines, each)...)
				conns = append(conns, c)
			}
			cheap := h.dial()
			cheap.sendLines("GET none")
			h.rep.completesAtOnce = !test.needsQuorum
			if test.needsQuorum {
				h.turn(append(conns, cheap)...)
				h.rep.completeReadRound()
			}
			replies := make([]int, clients)
			for turns := 0; slices.Min(replies) < each; turns++ {
				h.turn(append(conns, cheap)...)
				h.rep.completeReadRound()
				if got := cheap.takeOutput(); turns == 0 && got != "$-1\r\n" {
					t.Fatalf("the GET has the reply %q after one turn", got)
				}
				ran := 0
				for i, c := range conns {
					n := strings.Count(c.takeOutput(), ":0")
					replies[i] += n
					ran += n
				}
				if ran == 0 || ran > perTurnMax {
					t.Fatalf("%d reads ran in turn %d, want 1 to %d", ran, turns, perTurnMax)
				}
				if slices.Min(replies) == 0 && slices.Max(replies) == each {
					t.Fatalf("a client has all replies after turn %d, and another client has none", turns)
				}
			}
		})
	}
}

// streamingNode is a node with so little free memory that it streams replies of more than 1 MB.
type streamingNode struct {
	*harness
	jobs backgroundJobs
}

func newStreamingNode(h *harness) *streamingNode {
	n := &streamingNode{harness: h}
	h.srv.background = func(work, done func()) { n.jobs = append(n.jobs, func() { work(); done() }) }
	m := &h.srv.replyMemory
	m.budgetBytes = 4 << 20
	m.freeBytes = 64 << 20
	m.refreshAt = time.Hour
	return n
}

// stall sends requests from a client that does not read, and checks that the server has suspended a streamed reply.
func (n *streamingNode) stall(t *testing.T, c *testConn, lines ...string) {
	t.Helper()
	c.sock.writeCapacity = 0
	c.sendLines(lines...)
	n.jobs.runAll(n.harness, c)
	if !c.out.IsStreaming() || c.countedBytes > 4*stream.PieceBytes {
		t.Fatalf("%.60q: streams: %v, and holds %d bytes", lines, c.out.IsStreaming(), c.countedBytes)
	}
}

// readAll lets the client read without limit, and returns all output.
func (n *streamingNode) readAll(c *testConn) string {
	c.sock.writeCapacity = -1
	for c.Writable(); !c.sock.closed && (!c.queue.Empty() || c.out.Len() > 0 || c.hasUnparsedInput); c.Writable() {
		n.jobs.runAll(n.harness, c)
	}
	return c.takeOutput()
}

var streamedValue = strings.Repeat("x", 60_000)

func mgetReply(n int) string {
	return fmt.Sprintf("*%d\r\n", n) + strings.Repeat("$60000\r\n"+streamedValue+"\r\n", n)
}

func TestStreamedReplyEqualsBufferedReply(t *testing.T) {
	tier.Medium(t)
	for _, kind := range []struct {
		first, add string // add is a format string for a number and a long text
		reads      []string
	}{
		{"PING", "HSET k %d %s", []string{"HGETALL k", "DUMP k", "MULTI;HLEN k;PING;HVALS k;ECHO a;HLEN k;EXEC"}},
		{"HELLO 3", "ZADD k 1.5 %d%s", []string{"ZRANGE k 0 -1 WITHSCORES"}},
		{"PING", "XADD k 1-%d f %s", []string{"MULTI;XRANGE k - +;EXEC", "DUMP k"}},
		{"PING", "SET %d%s v", []string{"KEYS *x"}},
		{"JSON.SET k $ []", `JSON.ARRAPPEND k $ {"%d":"%s"}`, []string{"JSON.GET k", "JSON.GET k $[*]",
			"JSON.MGET k none k $", "JSON.GET k INDENT _ NEWLINE | SPACE ~ $ $[0] $.none", "JSON.GET k . [1]"}},
		{"FT.CREATE i SCHEMA n NUMERIC", "HSET %d n 1 v %s", []string{"FT.SEARCH i * LIMIT 0 100"}},
	} {
		h := newHarness(t)
		c := h.dial()
		c.sendLines(kind.first)
		for i := range 75 {
			var text strings.Builder // The text must be incompressible, or DUMP would be short.
			for text.Len() < 60_000 {
				fmt.Fprintf(&text, "%xx", h.srv.rand.Uint64())
			}
			c.sendLines(fmt.Sprintf(kind.add, i, &text))
			h.runUntilIdle(c)
		}
		c.takeOutput()
		var want []string
		for _, read := range kind.reads {
			reply, _ := exchange(&backgroundJobs{}, c, strings.Split(read, ";")...)
			want = append(want, reply)
		}
		n := newStreamingNode(h)
		for i, read := range kind.reads {
			n.stall(t, c, strings.Split(read, ";")...)
			if got := n.readAll(c); got != want[i] {
				t.Errorf("%s: got %d bytes, %.40q, want %d, %.40q", read, len(got), got, len(want[i]), want[i])
			}
		}
		wantNoJobs(t, h)
	}
}

func TestStreamShowsOneStateAndKeepsPushesBehindIt(t *testing.T) {
	n := newStreamingNode(newHarness(t))
	c, other := n.dial(), n.dial()
	c.do("HELLO", "3")
	c.do("SUBSCRIBE", "news")
	n.stall(t, c, "SET k "+streamedValue, mget(40), "SET k new", "GET k")
	other.expect("+OK\r\n", "SET", "k", "new")
	other.expect(":1\r\n", "PUBLISH", "news", "m")
	want := "+OK\r\n" + mgetReply(40) + ">3\r\n$7\r\nmessage\r\n$4\r\nnews\r\n$1\r\nm\r\n+OK\r\n$3\r\nnew\r\n"
	if got := n.readAll(c); got != want {
		t.Errorf("got %d bytes that end with %q", len(got), got[max(len(got)-80, 0):])
	}
}

func TestStalledStreamsDelayNoReadAndEndWithTheirClients(t *testing.T) {
	n := newStreamingNode(newHarness(t))
	other := n.dial()
	other.expect("+OK\r\n", "SET", "k", streamedValue)
	var stalled []*testConn
	for i := range readsRunningMax + 1 {
		stalled = append(stalled, n.dial())
		n.stall(t, stalled[i], mget(30))
	}
	other.expect(":1\r\n", "DEL", "k")
	if r := n.rep.eng.Retained(nil); r.Certain+r.Possible < 60_000 || r.Certain+r.Possible > 70_000 {
		t.Errorf("the views retain %+v, want one value", r)
	}
	for _, c := range stalled {
		c.Closed()
	}
	n.jobs.runAll(n.harness)
	if r := n.rep.eng.Retained(nil); r.Certain+r.Possible != 0 {
		t.Errorf("the views of closed connections retain %+v", r)
	}
}

func TestStreamThatRetainsTooMuchIsCutOff(t *testing.T) {
	n := newStreamingNode(newHarness(t, "--maxmemory", "100mb"))
	c, writer := n.dial(), n.dial()
	writer.expect("+OK\r\n", "SET", "k", streamedValue)
	writer.expect(":20000001\r\n", "SETRANGE", "ballast", "20000000", "x")
	n.stall(t, c, mget(40), "PING")
	memory := &n.srv.replyMemory
	memory.freeBytes = 1 << 20
	if !memory.views.enforce() {
		t.Fatal("a view of unchanged data was revoked")
	}
	writer.expect("+OK\r\n", "FLUSHALL")
	memory.views.enforce()
	got := n.readAll(c)
	if whole := mgetReply(40); !c.sock.closed || len(got) >= len(whole) || !strings.HasPrefix(whole, got) {
		t.Errorf("got %d bytes, and the connection is closed: %v", len(got), c.sock.closed)
	}
}

func TestRunawayReplyIsRefusedBeforeItsFirstByte(t *testing.T) {
	n := newStreamingNode(newHarness(t))
	c := n.dial()
	c.expect(":1\r\n", "SADD", "set", streamedValue)
	got, allocated := exchange(&n.jobs, c, "SRANDMEMBER set -10000000", "CLIENT REPLY SKIP", "SRANDMEMBER set -40",
		"PING")
	if got != "-"+string(errReplyTooLarge)+"\r\n+PONG\r\n" || allocated > 20<<20 {
		t.Errorf("got %.200q, and allocated %d MB", got, allocated>>20)
	}
}

func TestLargeReplyOfAnotherShardIsRelayed(t *testing.T) {
	tier.Medium(t)
	for _, breaks := range []bool{false, true} {
		s := newShardPair(t)
		c := s.local.dial()
		s.expect(c, "+OK\r\n+OK\r\n", "SELECT 3", "SET k "+streamedValue)
		c.sock.writeCapacity = 0
		c.sendLines(mget(130), "STRLEN k")
		s.runTurns(c)
		if !c.out.IsStreaming() || c.countedBytes > 4*stream.PieceBytes {
			t.Fatalf("streams: %v, and holds %d bytes", c.out.IsStreaming(), c.countedBytes)
		}
		if breaks {
			for _, p := range slices.Clone(s.pipes) {
				p.in = nil
				p.eof = true
			}
		}
		c.sock.writeCapacity = -1
		s.runTurns(c)
		got, whole := c.takeOutput(), mgetReply(130)+":60000\r\n"
		if c.sock.closed != breaks || (got != whole) != breaks || !strings.HasPrefix(whole, got) {
			t.Errorf("breaks: %v: got %d of %d bytes, closed: %v", breaks, len(got), len(whole), c.sock.closed)
		}
	}
}
