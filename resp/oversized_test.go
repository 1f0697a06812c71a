package resp

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/resp/internal/input"
)

const (
	oversizedReply = "-" + string(errOversized) + "\r\n"
	abortReply     = "-" + string(errExecAbort) + "\r\n"
)

// sendLarge sends a command whose last argument has mb megabytes. It returns the reply, and the largest size that the
// input buffer reached.
func sendLarge(c *testConn, name string, mb int) (reply string, buffer int) {
	c.sock.in = fmt.Appendf(nil, "*3\r\n$%d\r\n%s\r\n$1\r\nk\r\n$%d\r\n", len(name), name, mb<<20)
	c.h.runUntilIdle(c)
	piece := make([]byte, 1<<20)
	for range mb {
		c.sock.in = piece
		c.h.runUntilIdle(c)
		buffer = max(buffer, c.in.BufferSize())
	}
	c.sock.in = []byte("\r\n")
	c.h.runUntilIdle(c)
	return c.takeOutput(), buffer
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
	c.h.runUntilIdle(c)
	if got := c.takeOutput(); got != oversizedReply+"+PONG\r\n" {
		t.Errorf("many short arguments: got %q", got)
	}

	c.expect("+OK\r\n", "CONFIG", "SET", "maxmemory", "0")
	if got, _ := sendLarge(c, "EXISTS", 34); got != ":0\r\n" {
		t.Errorf("without maxmemory: got %q", got)
	}
}

// With maxmemory 1mb, the three copies of a transaction may use about 65 MB. A large command that exceeds this
// limit is refused as soon as its header arrives, and a small one when it is queued.
func TestOversizedTransactionIsFreed(t *testing.T) {
	c := newHarness(t, "--maxmemory", "1mb").dial()
	for _, step := range []struct{ size, fitting int }{{1 << 20, 22}, {16 << 10, 1370}} {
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

// With maxmemory 16mb, the ceiling is 50 MB, of which the data leaves 35 MB.
func TestRequestIsRefusedIfTheDataLeavesNoRoomForIt(t *testing.T) {
	tier.Medium(t)
	for _, policy := range []string{"noeviction", "allkeys-lru"} {
		c := newHarness(t, "--maxmemory", "16mb", "--maxmemory-policy", policy).dial()
		c.expect(":15728640\r\n", "SETRANGE", "data", "15728639", "x")

		c.expect("+OK\r\n", "MULTI")
		for _, want := range []string{"+QUEUED\r\n", oversizedReply} {
			if got, _ := sendLarge(c, "EXISTS", 20); got != want {
				t.Errorf("%s: a command of a transaction gets %q, want %q", policy, got, want)
			}
		}
		c.expect(abortReply, "EXEC")

		want := map[string]string{"noeviction": oversizedReply, "allkeys-lru": ":0\r\n"}[policy]
		if got, _ := sendLarge(c, "EXISTS", 40); got != want {
			t.Errorf("%s: a single command gets %q, want %q", policy, got, want)
		}
		// The request may be a retry, for which a refusal would hide that the first attempt has run.
		if got, _ := sendLarge(c, "ONCE", 40); got == oversizedReply {
			t.Errorf("%s: the data causes the refusal of ONCE", policy)
		}

		c.expect(":1\r\n", "DEL", "data")
		if got, _ := sendLarge(c, "EXISTS", 40); got != ":0\r\n" {
			t.Errorf("%s: an empty node replies %q", policy, got)
		}
	}
}

// With maxmemory 1mb, one value of 30 MB fits. As 3,000 arguments, the same bytes would be copied twice.
func TestCopiesOfManyArgumentsCountTowardTheLimit(t *testing.T) {
	tier.Medium(t)
	c := newHarness(t, "--maxmemory", "1mb").dial()
	if got, _ := sendLarge(c, "EXISTS", 30); got != ":0\r\n" {
		t.Errorf("one argument gets %q", got)
	}

	c.sock.in = []byte("*3001\r\n$4\r\nMSET\r\n")
	for range 3000 {
		c.sock.in = append(c.sock.in, "$10240\r\n"+strings.Repeat("x", 10240)+"\r\n"...)
		c.h.runUntilIdle(c)
	}
	if got := c.takeOutput(); got != oversizedReply {
		t.Errorf("many arguments get %q", got)
	}
}

// manyBytesMB is the size of a request with many arguments whose copies fit an empty node with maxmemory 16mb, but not
// a full one.
const manyBytesMB = 26

// sendMany sends a request that begins with the given words, and continues with manyBytesMB arguments of 1 MB. It
// returns the reply.
func sendMany(c *testConn, settle func(...*testConn), words ...string) string {
	c.send(slices.Concat(words, slices.Repeat([]string{strings.Repeat("x", 1<<20)}, manyBytesMB))...)
	for part := range slices.Chunk(c.sock.in, 1<<20) {
		c.sock.in = part
		settle(c)
	}
	for turns := 0; c.sock.out.Len() == 0 && turns < 100; turns++ { // Another shard discards a request in small reads.
		settle(c)
	}
	return c.takeOutput()
}

// newFullNode returns a client of a node with maxmemory 16mb and 15 MB of data, none of which has a TTL.
func newFullNode(t *testing.T, policy string, flags ...string) *testConn {
	c := newHarness(t, append(flags, "--maxmemory", "16mb", "--maxmemory-policy", policy)...).dial()
	c.fill()
	return c
}

func (c *testConn) fill() { c.expect(":15728640\r\n", "SETRANGE", "data", "15728639", "x") }

// beginOnceSession returns the ID of a new ONCE session.
func (c *testConn) beginOnceSession() string { return strings.Fields(c.do("ONCE", "NEW"))[1] }

func TestDataCountsForANewOnceCallButNotForItsRetry(t *testing.T) {
	tier.Medium(t)
	for name, push := range map[string]func(c *testConn, session, number string) string{
		"command": func(c *testConn, session, number string) string {
			return sendMany(c, c.h.runUntilIdle, "ONCE", session, number, "RPUSH", "list")
		},
		"transaction": func(c *testConn, session, number string) string {
			c.expect("+OK\r\n", "MULTI")
			c.expect("+QUEUED\r\n", "ONCE", session, number)
			queued := sendMany(c, c.h.runUntilIdle, "RPUSH", "list")
			return queued + c.do("EXEC")
		},
	} {
		c := newHarness(t, "--maxmemory", "16mb").dial()
		session := c.beginOnceSession()
		first := push(c, session, "1")
		if !strings.HasSuffix(first, ":26\r\n") {
			t.Fatalf("%s: the first attempt gets %q", name, first)
		}
		if retry := push(c, session, "1"); retry != first {
			t.Errorf("%s: the retry gets %q, want %q", name, retry, first)
		}
		if got := push(c, session, "2"); !strings.HasPrefix(got, oversizedReply) {
			t.Errorf("%s: a new call gets %q", name, got)
		}
	}
}

// The client's node is full, and cannot know that the other shard has the stored reply.
func TestOnceCallForAnotherShardIsJudgedByThatShard(t *testing.T) {
	tier.Medium(t)
	s := newShardPair(t, "--maxmemory", "16mb")
	c := s.local.dial()
	session := c.beginOnceSession()
	c.fill()
	s.expect(c, "+OK\r\n", "SELECT 3")
	for _, step := range []struct{ number, want string }{{"1", ":26\r\n"}, {"1", ":26\r\n"}, {"2", oversizedReply}} {
		if got := sendMany(c, s.runTurns, "ONCE", session, step.number, "RPUSH", "list"); got != step.want {
			t.Errorf("call %s gets %q, want %q", step.number, got, step.want)
		}
	}
}

func TestLargeValueIsRefusedUnlessAKeyCanBeEvicted(t *testing.T) {
	tier.Medium(t)
	c := newFullNode(t, "volatile-lru")
	if got, _ := sendLarge(c, "SET", 40); got != oversizedReply {
		t.Errorf("without a TTL, SET gets %q", got)
	}
	web := c.h.dialHTTP()
	web.send(webRequest("PUT /kv/k", strings.Repeat("x", 40<<20)))
	if got := web.response("PUT"); !strings.Contains(got, input.ErrOversized) {
		t.Errorf("without a TTL, PUT gets %q", got)
	}
	if got := sendMany(c, c.h.runUntilIdle, "DEL"); got != ":0\r\n" {
		t.Errorf("without a TTL, DEL gets %q", got)
	}

	c.expect(":1\r\n", "EXPIRE", "data", "100")
	if got, _ := sendLarge(c, "SET", 40); got != "+OK\r\n" {
		t.Errorf("with a TTL, SET gets %q", got)
	}
}

func TestFullCacheRefusesOnlyTheManyArgumentsThatCanAddData(t *testing.T) {
	tier.Medium(t)
	c := newFullNode(t, "allkeys-lru", "--rename-command", "LPUSH", "PUT")
	once := "ONCE " + c.beginOnceSession()
	for _, tt := range []struct{ words, want string }{
		{"MSET", oversizedReply},
		{"PUT list", oversizedReply},
		{"EVAL return(1) 0", oversizedReply},
		{once + " 1 MSET", oversizedReply},
		{"EXISTS", ":0\r\n"},
		{"DEL", ":0\r\n"},
		{once + " 1 DEL", ":0\r\n"},
	} {
		if got := sendMany(c, c.h.runUntilIdle, strings.Fields(tt.words)...); got != tt.want {
			t.Errorf("%s gets %q, want %q", tt.words, got, tt.want)
		}
	}
	if got, _ := sendLarge(c, "SET", 40); got != "+OK\r\n" {
		t.Errorf("a single large value gets %q", got)
	}
}

func TestFullCacheRefusesAForwardedWriteWithManyArguments(t *testing.T) {
	tier.Medium(t)
	s := newShardPair(t, "--maxmemory", "16mb", "--maxmemory-policy", "allkeys-lru")
	c := s.local.dial()
	s.expect(c, "+OK\r\n:15728640\r\n", "SELECT 3", "SETRANGE data 15728639 x")
	if got := sendMany(c, s.runTurns, "MSET"); got != oversizedReply {
		t.Errorf("MSET gets %q", got)
	}
}
