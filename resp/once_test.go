package resp

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/internal/flow"
)

// newSession creates a ONCE session and returns its ID.
func (c *testConn) newSession() string {
	c.h.t.Helper()
	reply := strings.Split(c.do("ONCE", "NEW"), "\r\n")
	if len(reply) < 2 || len(reply[1]) != 30 {
		c.h.t.Fatalf("ONCE NEW: %q", reply)
	}
	return reply[1]
}

func TestOnceReturnsStoredReplyOnRetry(t *testing.T) {
	h := newHarness(t, "--rename-command", "FLUSHALL", "", "--rename-command", "INCRBY", "add")
	c, other := h.dial(), h.dial()
	id := c.newSession()
	for _, x := range []*testConn{c, other} {
		x.expect(":1\r\n", "ONCE", id, "1", "INCR", "a")
		x.expect("$1\r\n1\r\n", "once", strings.ToUpper(id), "2", "GET", "a")
		x.expect(":6\r\n", "ONCE", id, "3", "ADD", "a", "5")
	}
	c.expect("+OK\r\n", "SET", "a", "7")
	c.expect("$1\r\n1\r\n", "ONCE", id, "2", "GET", "a")
	for _, tt := range []struct{ want, line string }{
		{"-ERR unknown command 'flushall', with args beginning with: ", id + " 9 flushall"},
		{"-ERR unknown command 'incrby', with args beginning with: 'a' '1' ", id + " 9 incrby a 1"},
		{"-ERR wrong number of arguments for 'get' command", id + " 9 GET"},
		{"-" + string(errOnceData), id + " 9 PING"},
		{"-" + string(errOnceData), id + " 9 CONFIG SET maxmemory 0"},
		{"-" + string(errOnceData), id + " 9 FUNCTION FLUSH"},
		{"-" + string(errOnceData), id + " 9 ONCE NEW"},
		{"-" + string(errOnceWithoutCommand), id + " 9"},
		{"-" + string(errOnceWithoutCommand), id},
		{"-ERR the ONCE number must be a positive integer", id + " -1 GET a"},
		{"-NOSESSION The ONCE session has expired or belongs to another user, so this call did not run. Use ONCE NEW",
			"x 1 GET a"},
	} {
		c.expect(tt.want+"\r\n", append([]string{"ONCE"}, strings.Fields(tt.line)...)...)
	}
	c.expect("*1\r\n$1\r\nb\r\n", "COMMAND", "GETKEYS", "ONCE", id, "1", "SET", "b", "1")

	c.expect("+OK\r\n", "CLIENT", "PAUSE", "10", "WRITE")
	c.expect("", "ONCE", id, "4", "INCR", "a")
	h.now.Mono += 1e9
	h.runUntilIdle(c)
	if got := c.takeOutput(); got != ":8\r\n" {
		t.Errorf("after CLIENT PAUSE: %q", got)
	}
	h.srv.gate.Set(flow.MemoryFull, true)
	c.expect(":8\r\n", "ONCE", id, "4", "INCR", "a")
}

func TestOnceDeduplicatesTransactions(t *testing.T) {
	h := newHarness(t)
	c := h.dial()
	id := c.newSession()
	transaction := func(want string, lines ...string) {
		t.Helper()
		c.do("MULTI")
		for _, line := range lines {
			c.do(strings.Fields(line)...)
		}
		if got := c.do("EXEC"); got != want {
			t.Errorf("%q: got %q, want %q", lines, got, want)
		}
	}
	for range 2 {
		transaction("*4\r\n+OK\r\n:1\r\n+OK\r\n:1\r\n", "ONCE "+id+" 1", "INCR a", "SELECT 2", "INCR b")
		c.expect("$1\r\n1\r\n", "GET", "b")
		c.expect("+OK\r\n", "SELECT", "0")
	}
	c.do("WATCH", "a")
	h.dial().do("SET", "a", "5")
	transaction("*-1\r\n", "ONCE "+id+" 2", "INCR a")
	transaction("*2\r\n+OK\r\n:6\r\n", "ONCE "+id+" 2", "INCR a")
	c.do("WATCH", "a")
	h.dial().do("SET", "a", "7")
	// The retry gets the stored reply, although the watched key has changed since.
	transaction("*2\r\n+OK\r\n:6\r\n", "ONCE "+id+" 2", "INCR a")
	c.do("MULTI")
	c.do("ONCE", id, "2")
	c.do("INCR", "a")
	// A retry gets the stored reply even if the node is now out of memory.
	h.dial().expect("+OK\r\n", "CONFIG", "SET", "maxmemory", "1")
	c.expect("*2\r\n+OK\r\n:6\r\n", "EXEC")
	c.expect("+OK\r\n", "CONFIG", "SET", "maxmemory", "0")
	const aborted = "-EXECABORT Transaction discarded because of previous errors.\r\n"
	// PUBLISH is refused, because a retry would send the message again.
	transaction(aborted, "ONCE "+id+" 3", "PUBLISH a b")
	transaction(aborted, "INCR a", "ONCE "+id+" 3")
	transaction(aborted, "ONCE "+id+" 3 INCR a")
	c.expect("$1\r\n7\r\n", "GET", "a")
}

// A command inside ONCE needs the same permissions as without ONCE, and no other user can get its stored reply.
func TestOnceAppliesACLToWrappedCommand(t *testing.T) {
	h := newHarness(t)
	admin, c := h.dial(), h.dial()
	id := admin.newSession()
	admin.expect(":1\r\n", "ONCE", id, "1", "INCR", "a")
	admin.expect("+OK\r\n", "ACL", "SETUSER", "u", "on", ">p", "~a*", "+incr", "+once")
	c.expect("+OK\r\n", "AUTH", "u", "p")
	if got := c.do("ONCE", id, "1", "INCR", "a"); !strings.HasPrefix(got, "-NOSESSION") {
		t.Errorf("the session of another user: %q", got)
	}
	id = c.newSession()
	c.expect(":2\r\n", "ONCE", id, "1", "INCR", "a")
	c.expect("-"+string(engine.NoPermKey)+"\r\n", "ONCE", id, "2", "INCR", "b")
	c.expect("-NOPERM User u has no permissions to run the 'get' command\r\n", "ONCE", id, "2", "GET", "a")
	admin.expect("+OK\r\n", "ACL", "SETUSER", "u", "-once")
	c.expect("-NOPERM User u has no permissions to run the 'once' command\r\n", "ONCE", id, "2", "INCR", "a")
}

// The other shard runs a ONCE write, but the connection breaks before the reply arrives. The resent write gets the
// stored reply, and does not run twice.
func TestOnceDeduplicatesAfterShardConnectionBreaks(t *testing.T) {
	s := newShardPair(t)
	c := s.local.dial()
	id := c.newSession()
	s.expect(c, "+OK\r\n:1\r\n:1\r\n", "SELECT 3", "ONCE "+id+" 1 INCR a", "ONCE "+id+" 1 INCR a")
	c.send("ONCE", id, "2", "INCR", "a")
	c.send("GET", "a")
	s.local.turn(c)
	near, there := s.pipes[0], s.pipes[1]
	there.owner.Readable()
	s.remote.turn() // The other shard applies the write.
	near.in = nil
	near.closed = true
	near.owner.Closed()
	s.expect(c, ":2\r\n$1\r\n2\r\n")
	s.expect(c, "+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n+OK\r\n:3\r\n", "MULTI", "ONCE "+id+" 3", "INCR a", "EXEC")
	s.expect(c, "+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n+OK\r\n:3\r\n", "MULTI", "ONCE "+id+" 3", "INCR a", "EXEC")

	// If the other shard is unreachable for the retry, the outcome is unknown.
	open := s.local.rep.openSession
	s.local.rep.openSession = func(uint32, []byte, SocketOwner) ForwardSocket { return nil }
	c.send("ONCE", id, "9", "INCR", "b")
	s.local.turn(c)
	s.pipes[len(s.pipes)-2].owner.Closed()
	s.runTurns(c)
	s.local.now.Mono += 11 * time.Second
	s.expect(c, "-"+string(errUncertain)+"\r\n")
	s.local.rep.openSession = open

	// A write that arrives just as its database moves is sent to the new shard.
	s.expect(c, "+OK\r\n", "SELECT 5")
	c.send("ONCE", id, "4", "INCR", "a")
	s.giveUpDB(s.local, 5)
	s.local.turn(c)
	s.setPlacement(5, 2)
	s.expect(c, ":1\r\n")
	s.expect(c, ":1\r\n", "ONCE "+id+" 4 INCR a")
}

// The connection to another shard breaks before the reply to a write, and the retry is refused. The first attempt may
// still have been applied, so the outcome is unknown.
func TestRefusedOnceRetryLeavesOutcomeUnknown(t *testing.T) {
	s := newShardPair(t)
	c := s.local.dial()
	id := c.newSession()
	s.expect(c, "+OK\r\n:1\r\n", "SELECT 3", "ONCE "+id+" 1 INCR a")
	c.send("ONCE", id, "2", "INCR", "a")
	s.local.turn(c)
	near, there := s.pipes[0], s.pipes[1]
	there.owner.Readable()
	s.remote.turn() // The other shard applies the write.
	near.in = nil
	near.closed = true
	near.owner.Closed()
	for range 20 { // Advance the clock until the write is resent.
		s.local.now.Mono += time.Millisecond
		s.local.turn(c)
	}
	next := s.pipes[len(s.pipes)-2]
	if next == near {
		t.Fatal("it is not sent again")
	}
	next.in = []byte("+OK\r\n-NOSPACE the disk is full: the write was not applied, " +
		"reads still work\r\n") // the replies to SELECT and to the write
	next.owner.Readable()
	s.local.turn(c)
	if got, want := c.takeOutput(), "-"+string(errUncertain)+"\r\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// ONCE NEW is an ordinary command. A forwarded transaction that begins with it is not protected against a second run.
func TestOnceNewDoesNotMarkAForwardedTransaction(t *testing.T) {
	for first, want := range map[string]bool{"ONCE NEW default": false, "ONCE session 1": true} {
		step := queuedCommand{cmd: &command{isOnce: true}, args: bytes.Fields([]byte(first))}
		if call := (forwardedCall{steps: []queuedCommand{step}}); call.isOnce() != want {
			t.Errorf("after %s, the transaction is inside ONCE: %v", first, !want)
		}
	}
}
