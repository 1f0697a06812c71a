package resp

import (
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/engine"
)

// pauseFor advances the clocks of the node and of the leader, while no turn runs and no entry is committed.
func (h *harness) pauseFor(ms int64) {
	h.now.Mono += time.Duration(ms) * time.Millisecond
	h.now.UnixMs += ms
	h.rep.unixMs += ms
}

// doLines sends the semicolon-separated commands as one pipeline, and returns the words of the output.
func (c *testConn) doLines(lines string) string {
	for line := range strings.SplitSeq(lines, ";") {
		c.send(strings.Fields(line)...)
	}
	c.h.runUntilIdle(c)
	return strings.Join(strings.Fields(c.takeOutput()), " ")
}

// withholdCommits keeps proposed entries from being applied. Reads are still confirmed at once, as beside a slow disk.
func (h *harness) withholdCommits() {
	h.rep.completesAtOnce = false
	h.srv.replica = promptReader{h.rep}
}

// promptReader is a stub replica that confirms every read at once.
type promptReader struct{ *stubReplica }

func (promptReader) Read() (ticket uint64, isCurrent bool) { return 0, true }

// commitAfter applies the oldest proposed entry, which gets the present time, after the given commit time.
func (h *harness) commitAfter(ms int64) {
	h.t.Helper()
	h.pauseFor(ms)
	h.rep.unixMs -= ms
	h.srv.Begin(h.now)
	if err := h.rep.applyOldest(); err != nil {
		h.t.Fatal(err)
	}
	h.rep.unixMs += ms
	h.runUntilIdle()
}

func TestNoReadSeesDataThatExpiredDuringAPause(t *testing.T) {
	const (
		key    = "SET k v PX 1000"
		field  = "FT.CREATE index SCHEMA f TAG;HSET k f v;HPEXPIRE k 1000 FIELDS 1 f"
		member = "SADD k m;SPEXPIRE k 1000 MEMBERS 1 m"
	)
	for _, tt := range []struct{ write, read, want string }{
		{key, "GET k", "$-1"},
		{key, "GET a;GET k;GET k", "$-1 $-1 $-1"},
		{key, "MGET a k", "*2 $-1 $-1"},
		{key, "PTTL k", ":-2"},
		{key, "DBSIZE", ":0"},
		{key, "SCAN 0", "*2 $1 0 *0"},
		{key, "RANGE - + VALUES", "*0"},
		{key, "MULTI;GET k;EXEC", "+OK +QUEUED *1 $-1"},
		{key, "WATCH k;MULTI;DEL k;EXEC", "+OK +OK +QUEUED *1 :0"},
		{key, "EVAL_RO return(redis.call('EXISTS','k')) 0", ":0"},
		{key, "EVAL_RO return(redis.call('DBSIZE')) 0", ":0"},
		{key, "MULTI;EVAL_RO return(redis.call('EXISTS','k')) 0;EXEC", "+OK +QUEUED *1 :0"},
		{field, "HGETALL k", "*0"},
		{field, "FT.SEARCH index @f:{v}", "*1 :0"},
		{member, "SMEMBERS k", "*0"},
	} {
		c := newHarness(t).dial()
		if got := c.doLines(tt.write); strings.Contains(got, "-") {
			t.Fatalf("%s gets %q", tt.write, got)
		}
		c.h.pauseFor(1100)
		if got := c.doLines(tt.read); got != tt.want {
			t.Errorf("%s gets %q, want %q", tt.read, got, tt.want)
		}
	}
}

func TestHTTPRequestSeesNoKeyThatExpiredDuringAPause(t *testing.T) {
	h := newHarness(t)
	h.dial().expect("+OK\r\n", "SET", "k", "secret", "PX", "1000")
	web := h.dialHTTP()
	h.pauseFor(1100)
	if got := web.do("GET /kv/k", ""); !strings.HasPrefix(got, "404") {
		t.Errorf("got %q, want the status 404", got)
	}
}

func TestForwardedReadSeesNoKeyThatExpiredDuringAPause(t *testing.T) {
	s := newShardPair(t)
	c := s.local.dial()
	s.expect(c, "+OK\r\n+OK\r\n", "SELECT 3", "SET k v PX 1000")
	s.remote.pauseFor(1100)
	s.expect(c, "$-1\r\n", "GET k")
}

func TestOnlyReadsOfLateKeysWait(t *testing.T) {
	c := newHarness(t).dial()
	c.doLines("SET k v PX 1000;SET live v EX 100")
	c.h.withholdCommits()

	c.h.pauseFor(1099)
	c.expect(":2\r\n", "DBSIZE")
	c.expect(":1\r\n", "EXISTS", "k")

	c.h.pauseFor(1)
	c.expect(":1\r\n", "EXISTS", "live", "missing")
	c.expect("", "EXISTS", "k")
	c.h.commitAfter(1)
	c.expect(":0\r\n:1\r\n", "DBSIZE")
}

func TestSlowCommitsDoNotMakeScansWaitForEachExpiry(t *testing.T) {
	c := newHarness(t).dial()
	c.h.withholdCommits()
	for range 3 {
		c.do("SET", "k", "v", "PX", "1000")
		c.h.commitAfter(120)
	}
	c.takeOutput()

	c.h.pauseFor(1000 - 120 + 250) // The entry for the deadline may wait for another commit before its own.
	c.expect(":1\r\n", "DBSIZE")
	c.h.pauseFor(110)
	c.expect("", "DBSIZE")
	c.h.commitAfter(120)
	c.expect(":0\r\n+PONG\r\n", "PING")
}

// A series of scans does not wait for each expiry. The tick that starts this mode may be older than a pause.
func TestSeriesOfScansSeesNoKeyThatExpiredDuringAPause(t *testing.T) {
	c := newHarness(t).dial()
	c.doLines("SET a v PX 10;SET b v PX 12;SET k v PX 1000")
	c.h.pauseFor(10)
	c.expect(":2\r\n", "DBSIZE")

	c.h.withholdCommits()
	c.h.pauseFor(2)
	c.expect("", "DBSIZE")
	c.h.commitAfter(3000)
	c.expect(":1\r\n", "DBSIZE") // This is the reply to the earlier request.
	c.h.commitAfter(1)
	c.expect(":0\r\n+PONG\r\n", "PING")
}

func TestReadOfALateKeyFailsIfTheExpiryCannotCommit(t *testing.T) {
	for _, read := range []string{"GET k", "KEYS *", "MULTI;GET k;EXEC"} {
		c := newHarness(t).dial()
		c.doLines("SET k v PX 1000")
		c.h.withholdCommits()
		c.h.pauseFor(1100)
		c.doLines(read)
		c.h.rep.failOldest(ErrUncertain)
		c.expect("-"+string(errMasterDown)+"\r\n+PONG\r\n", "PING")
	}
}

func TestReadDoesNotWaitForAnExpiryWhileADiskIsFailing(t *testing.T) {
	h := newHarness(t)
	overdue := &engine.Overdue{Fault: "NOSPACE the disk is full"}
	h.rep.eng = engine.New(engine.Options{HashSeed: [4]uint64{1, 2, 3, 4}, Overdue: overdue})
	c := h.dial()
	c.doLines("SET k v PX 1000")
	deadlineMs := h.now.UnixMs + 1000
	h.withholdCommits()
	h.pauseFor(2000)

	overdue.UpToMs = deadlineMs - 1
	c.expect(":1\r\n", "EXISTS", "k")
	overdue.UpToMs = deadlineMs
	c.expect("-NOSPACE the disk is full\r\n", "EXISTS", "k")
}

func TestReadSeesNoKeyThatExpiredDuringAPauseOfAReplica(t *testing.T) {
	c := newHarness(t).dial()
	c.doLines("SET k v PX 1000")
	c.h.rep.status.Level = engine.Level
	c.expect("+OK\r\n", "REPLICAOF", "127.0.0.1", "1")
	if c.h.rep.eng.Following().Began == 0 {
		t.Fatal("the node is no replica")
	}
	c.h.pauseFor(1100)
	c.expect("$-1\r\n", "GET", "k")
}
