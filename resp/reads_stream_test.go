package resp

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/node/acceptance/tier"
	"github.com/laurocaetano/foxtail/resp/internal/stream"
)

// streamingNode is a node with so little free memory that it streams replies of more than 1 MB.
type streamingNode struct {
	*harness
	jobs backgrounds
}

func streamOn(h *harness) *streamingNode {
	n := &streamingNode{harness: h}
	h.srv.background = func(work, done func()) { n.jobs = append(n.jobs, func() { work(); done() }) }
	m := &h.srv.replyMemory
	m.size = 4 << 20
	m.free = 64 << 20
	m.refreshAt = time.Hour
	return n
}

// stall sends requests for a client that does not read, and waits until a stream is suspended.
func (n *streamingNode) stall(t *testing.T, c *testConn, lines ...string) {
	t.Helper()
	c.sock.room = 0
	c.sendLines(lines...)
	n.jobs.runAll(n.harness, c)
	if !c.out.IsStreaming() || c.counted > 4*stream.PieceBytes {
		t.Fatalf("%.60q: streams: %v, and holds %d bytes", lines, c.out.IsStreaming(), c.counted)
	}
}

// readAll lets the client read, and returns all that it gets.
func (n *streamingNode) readAll(c *testConn) string {
	c.sock.room = -1
	for c.Writable(); !c.sock.closed && (!c.queue.Empty() || c.out.Len() > 0 || c.unparsed); c.Writable() {
		n.jobs.runAll(n.harness, c)
	}
	return c.got()
}

var streamedValue = strings.Repeat("x", 60_000)

func mgetReply(n int) string {
	return fmt.Sprintf("*%d\r\n", n) + strings.Repeat("$60000\r\n"+streamedValue+"\r\n", n)
}

func TestStreamedReplyEqualsBufferedReply(t *testing.T) {
	tier.Medium(t)
	for _, kind := range []struct {
		first, add string // add has a number and a long text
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
			var text strings.Builder // It must not be compressible, for DUMP.
			for text.Len() < 60_000 {
				fmt.Fprintf(&text, "%xx", h.srv.rand.Uint64())
			}
			c.sendLines(fmt.Sprintf(kind.add, i, &text))
			h.rest(c)
		}
		c.got()
		var want []string
		for _, read := range kind.reads {
			reply, _ := exchange(&backgrounds{}, c, strings.Split(read, ";")...)
			want = append(want, reply)
		}
		n := streamOn(h)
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
	n := streamOn(newHarness(t))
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
	n := streamOn(newHarness(t))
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
	n := streamOn(newHarness(t, "--maxmemory", "100mb"))
	c, writer := n.dial(), n.dial()
	writer.expect("+OK\r\n", "SET", "k", streamedValue)
	writer.expect(":20000001\r\n", "SETRANGE", "ballast", "20000000", "x")
	n.stall(t, c, mget(40), "PING")
	memory := &n.srv.replyMemory
	memory.free = 1 << 20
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
	n := streamOn(newHarness(t))
	c := n.dial()
	c.expect(":1\r\n", "SADD", "set", streamedValue)
	got, allocated := exchange(&n.jobs, c, "SRANDMEMBER set -10000000", "CLIENT REPLY SKIP", "SRANDMEMBER set -40",
		"PING")
	if got != "-"+string(errReplyTooLarge)+"\r\n+PONG\r\n" || allocated > 20<<20 {
		t.Errorf("got %.200q, and allocated %d MB", got, allocated>>20)
	}
}

func TestLargeReplyOfAnotherShardIsRelayed(t *testing.T) {
	for _, breaks := range []bool{false, true} {
		s := newShardPair(t)
		c := s.here.dial()
		s.expect(c, "+OK\r\n+OK\r\n", "SELECT 3", "SET k "+streamedValue)
		c.sock.room = 0
		c.sendLines(mget(130), "STRLEN k")
		s.rest(c)
		if !c.out.IsStreaming() || c.counted > 4*stream.PieceBytes {
			t.Fatalf("streams: %v, and holds %d bytes", c.out.IsStreaming(), c.counted)
		}
		if breaks {
			for _, p := range slices.Clone(s.pipes) {
				p.in = nil
				p.eof = true
			}
		}
		c.sock.room = -1
		s.rest(c)
		got, whole := c.got(), mgetReply(130)+":60000\r\n"
		if c.sock.closed != breaks || (got != whole) != breaks || !strings.HasPrefix(whole, got) {
			t.Errorf("breaks: %v: got %d of %d bytes, closed: %v", breaks, len(got), len(whole), c.sock.closed)
		}
	}
}
