package resp

import (
	"fmt"
	"strings"
	"testing"
)

const noFieldset = "-ERR no such fieldset\r\n"

// The test runs in database 0, which is local, and in database 3, whose commands are forwarded to another shard.
func TestHimport(t *testing.T) {
	const ok, queued = "+OK\r\n", "+QUEUED\r\n"
	for _, db := range []string{"0", "3"} {
		s := newShardPair(t)
		c, other := s.local.dial(), s.local.dial()
		s.expect(c, ok+ok+ok+ok+"*2\r\n$1\r\n1\r\n$1\r\n2\r\n",
			"SELECT "+db, "HIMPORT PREPARE u a b", "HIMPORT SET h u 1 2", "HIMPORT PREPARE u c", "HMGET h a b")
		s.expect(c, ok+"*2\r\n$1\r\nc\r\n$1\r\n3\r\n", "HIMPORT SET h u 3", "HGETALL h")
		s.expect(other, ok+noFieldset, "SELECT "+db, "HIMPORT SET h u 3")
		s.expect(c, "-"+string(errFieldTwice)+"\r\n"+ok, "HIMPORT PREPARE u a b a", "HIMPORT SET h u 4")

		// In a transaction, a change of a fieldset takes effect at its position among the commands, and only if EXEC
		// runs.
		s.expect(c, ok+queued+queued+queued+"*3\r\n"+noFieldset+ok+ok+ok,
			"MULTI", "HIMPORT SET h v 1", "HIMPORT PREPARE v x", "HIMPORT SET h v 1", "EXEC", "HIMPORT SET h v 2")
		s.expect(c, ok+queued+ok+ok, "MULTI", "HIMPORT DISCARDALL", "DISCARD", "HIMPORT SET h v 3")

		s.expect(c, ":1\r\n:0\r\n"+noFieldset, "HIMPORT DISCARD v", "HIMPORT DISCARD v", "HIMPORT SET h v 1")
		s.expect(c, ":1\r\n"+noFieldset, "HIMPORT DISCARDALL", "HIMPORT SET h u 1")
		s.expect(c, ok+"+RESET\r\n"+noFieldset, "HIMPORT PREPARE u a", "RESET", "HIMPORT SET h u 1")
	}
}

func TestAbortedTransactionKeepsTheFieldsets(t *testing.T) {
	const ok, queued = "+OK\r\n", "+QUEUED\r\n"
	for _, db := range []string{"0", "3"} {
		s := newShardPair(t)
		c, other := s.local.dial(), s.local.dial()
		s.expect(c, ok+ok+ok, "SELECT "+db, "HIMPORT PREPARE u old", "WATCH w")
		s.expect(other, ok+ok, "SELECT "+db, "SET w 1")
		s.expect(c, ok+queued+queued+"*-1\r\n"+ok+"*1\r\n$3\r\nold\r\n",
			"MULTI", "HIMPORT PREPARE u new", "SET w 2", "EXEC", "HIMPORT SET h u 1", "HKEYS h")
	}
}

// No HIMPORT subcommand waits for an earlier write to commit, so the whole pipeline becomes one log entry.
func TestHimportDoesNotWaitForEarlierCommits(t *testing.T) {
	h := newHarness(t)
	c := h.dial()
	before := h.srv.engine().Applied()
	for i := range 20 {
		c.send("HIMPORT", "PREPARE", "u", fmt.Sprint("f", i))
		c.send("HIMPORT", "SET", fmt.Sprint("h", i), "u", "v")
		c.send("HIMPORT", "DISCARD", "u")
	}
	h.runUntilIdle(c)
	if got := c.takeOutput(); got != strings.Repeat("+OK\r\n+OK\r\n:1\r\n", 20) {
		t.Errorf("replies: %q", got)
	}
	if entries := h.srv.engine().Applied() - before; entries != 1 {
		t.Errorf("%d entries", entries)
	}
	c.expect("$1\r\nv\r\n", "HGET", "h7", "f7")
}

func TestHimportObeysACLAndWorksInsideOnce(t *testing.T) {
	c := newHarness(t).dial()
	session := c.newSession()
	c.expect("+OK\r\n", "HIMPORT", "PREPARE", "u", "a")
	for _, val := range []string{"1", "2"} {
		c.expect("+OK\r\n", "ONCE", session, "1", "HIMPORT", "SET", "h", "u", "1")
		c.expect(map[string]string{"1": "$1\r\n1\r\n", "2": "$1\r\n2\r\n"}[val], "HGET", "h", "a")
		c.expect(":0\r\n", "HSET", "h", "a", "2")
	}
	c.expect("+OK\r\n", "ACL", "SETUSER", "loader", "on", ">p", "+himport|set", "%W~in:*")
	c.expect("+OK\r\n", "AUTH", "loader", "p")
	c.expect("+OK\r\n", "HIMPORT", "SET", "in:1", "u", "1")
	for _, line := range []string{"HIMPORT SET h u 1", "HIMPORT DISCARD u"} {
		if got := c.do(strings.Fields(line)...); !strings.HasPrefix(got, "-NOPERM") {
			t.Errorf("%s: %q", line, got)
		}
	}
}

func TestFieldsetsAreBounded(t *testing.T) {
	c := newHarness(t).dial()
	c.expect("-"+string(errFieldsetSize)+"\r\n", "HIMPORT", "PREPARE", "u", strings.Repeat("x", fieldsetBytesMax))
	for _, test := range []struct {
		field string
		fit   int
	}{{"a", fieldsetsMax}, {strings.Repeat("x", fieldsetBytesMax-100), fieldsetsMemoryMax / fieldsetBytesMax}} {
		for i := range test.fit {
			c.expect("+OK\r\n", "HIMPORT", "PREPARE", fmt.Sprint(i), test.field)
		}
		c.expect("-"+string(errFieldsetLimit)+"\r\n", "HIMPORT", "PREPARE", "more", test.field)
		c.expect("+OK\r\n", "HIMPORT", "PREPARE", "0", test.field)
		if got := c.memory(); got < test.fit*len(test.field) {
			t.Errorf("the connection counts %d bytes", got)
		}
		c.expect(fmt.Sprintf(":%d\r\n", test.fit), "HIMPORT", "DISCARDALL")
	}
}
