package resp

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func (c *testConn) sendLines(lines ...string) {
	for _, line := range lines {
		c.send(strings.Fields(line)...)
	}
}

// runAll runs background work until there is none left.
func (b *backgrounds) runAll(h *harness, conns ...*testConn) {
	for h.rest(conns...); len(*b) > 0; h.rest(conns...) {
		b.runFirst()
	}
}

func (b *backgrounds) runFirst() {
	run := (*b)[0]
	*b = (*b)[1:]
	run()
}

func wantNoJobs(t *testing.T, h *harness) {
	t.Helper()
	if b := &h.srv.backgroundReads; len(b.running)+b.frozen != 0 {
		t.Errorf("%d reads still run, and %d views are frozen", len(b.running), b.frozen)
	}
}

// A pipeline replies the same with and without background reads, although its writes do not wait for them.
func TestBackgroundReadsDoNotChangePipelineReplies(t *testing.T) {
	for _, kind := range []struct{ add, read string }{
		{"SADD k %d", "SMEMBERS k"}, {"RPUSH k %d", "LRANGE k 0 -1"}, {"HSET k %d v", "HGETALL k"},
		{"ZADD k 1 %d", "ZRANGE k 0 -1"}, {"XADD k %d-1 f v", "XRANGE k - +"},
	} {
		var replies [2]string
		for i := range replies {
			h := newHarness(t)
			b := &backgrounds{}
			c, other := h.dial(), h.dial()
			for n := range 5000 {
				c.sendLines(fmt.Sprintf(kind.add, n+1))
			}
			h.rest(c)
			c.got()
			if i == 1 {
				h.srv.background = func(work, done func()) { *b = append(*b, func() { work(); done() }) }
			}
			add := func(n int) string { return fmt.Sprintf(kind.add, 6000+n) }
			c.sendLines(add(1), kind.read, add(2), "EXISTS done", "PUBLISH ch m", kind.read, "MULTI", kind.read, "EXEC",
				add(3), "DEL k", "SET done 1", kind.read)
			h.rest(c)
			other.expect(":1\r\n", "EXISTS", "done")
			if frozen := h.srv.backgroundReads.frozen; frozen != 3*i {
				t.Errorf("%s: %d views are frozen", kind.read, frozen)
			}
			b.runAll(h, c)
			for range 10 {
				c.Writable()
				b.runAll(h, c)
			}
			replies[i] = c.got()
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
	h.rest(c)
	if h.srv.backgroundReads.frozen != readsBeforeWriteMax {
		t.Errorf("%d views are frozen", h.srv.backgroundReads.frozen)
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
	h.rest(c)
	if len(*b) != 1 || strings.Contains(c.got(), "*") {
		t.Fatalf("%d reads run in the background", len(*b))
	}
	other.expect(":1\r\n", "DEL", "key:00000")
	b.runAll(h, c)
	if got := c.got(); got != "*6\r\n$1\r\na\r\n*1\r\n$9\r\nkey:00000\r\n$1\r\nb\r\n$1\r\nv\r\n+OK\r\n$-1\r\n:0\r\n" {
		t.Errorf("got %q", got)
	}
	wantNoJobs(t, h)
}

func TestLongReadEndsWithItsClient(t *testing.T) {
	wants := map[time.Duration]string{0: "*10000\r\n", silenceMax: "-" + string(errReadAbandoned)}
	for waited, want := range wants {
		h, b := newBackgroundHarness(t)
		c := h.dial()
		c.sendLines("SMEMBERS set", "PING")
		h.rest(c)
		c.sock.eof = true
		h.rest(c)
		h.now.Mono += waited
		b.runAll(h, c)
		if got := c.got(); !strings.HasPrefix(got, want) || !strings.HasSuffix(got, "+PONG\r\n") || !c.sock.closed {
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
				j.run.Yield(reads.cpus)
			}
		})
	}
	h.now.Mono += readsCheckPeriod
	h.rest()
	(*b)[readsProtectedMax]() // returns at once, as it is stopped
	(*b)[readsProtectedMax] = func() {}
	newest := reads.running[len(reads.running)-1]
	if newest.conn != conns[readsRunningMax].Conn || len(reads.waiting) != 1 {
		t.Fatalf("the new read has not started, and %d wait", len(reads.waiting))
	}
	b.runAll(h, conns...)
	for i, c := range conns {
		if got := c.got(); !strings.HasPrefix(got, "*10000\r\n") || strings.Count(got, "$") != 10000 {
			t.Errorf("client %d got %.40q", i, got)
		}
	}
	wantNoJobs(t, h)
}

// Each reading of this clock takes a millisecond.
func TestPipelineOfReadsYields(t *testing.T) {
	for _, first := range []string{"PING", "SET k v"} { // the reads run at once, or from the queue
		h := newHarness(t)
		now := time.Duration(0)
		h.srv.clock = func() time.Duration { now += time.Millisecond; return now }
		c := h.dial()
		c.sendLines(first)
		for range 50 {
			c.sendLines("SINTERCARD 1 none")
		}
		h.turn(c)
		got := c.got()
		if n := strings.Count(got, ":0"); n == 0 || n > 4 {
			t.Errorf("after %s, %d reads ran in one turn", first, n)
		}
		h.rest(c)
		if strings.Count(got+c.got(), ":0") != 50 {
			t.Errorf("after %s, some reads have no reply", first)
		}
	}
}
