package resp

import (
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// Connections reuse each other's buffers for watched keys and finished transactions. The old content of a buffer must
// not affect its next user.
func TestReusedTransactionMemoryKeepsConnectionsApart(t *testing.T) {
	h := newHarness(t)
	a, b := h.dial(), h.dial()
	for _, ending := range []string{"UNWATCH", "MULTI|SET old 1|DISCARD", "MULTI|GET old|EXEC"} {
		for changed, want := range map[string][2]string{
			"old": {"*1\r\n$1\r\na\r\n", "*1\r\n$1\r\nb\r\n"},
			"aaa": {"*-1\r\n", "*1\r\n$1\r\nb\r\n"},
			"bbb": {"*1\r\n$1\r\na\r\n", "*-1\r\n"},
		} {
			a.sendPipeline("MSET a a b b|WATCH old older|" + ending + "|WATCH aaa")
			h.runUntilIdle(a)
			b.sendPipeline("WATCH bbb|MULTI|GET b")
			h.runUntilIdle(b)
			a.sendPipeline("SET " + changed + " 1|MULTI|GET a")
			h.runUntilIdle(a)
			for i, c := range []*testConn{a, b} {
				c.takeOutput()
				if got := c.do("EXEC"); got != want[i] {
					t.Errorf("after %s and a change of %s, connection %d got %q", ending, changed, i, got)
				}
			}
		}
	}
}

// sendTransactionWithLostReply sends a transaction that publishes and selects database 1. Under a memory limit, its
// script may have to be undone, so its reply is buffered, and is dropped because it exceeds 64 MB.
func (c *testConn) sendTransactionWithLostReply() {
	c.sendLines("SETRANGE big 1000000 x", "MULTI", "SET k 1")
	c.send("EVAL", "for i = 1, 2 do redis.call('INCR', 'n') end", "0")
	c.sendLines("MGET"+strings.Repeat(" big", 70), "PUBLISH news done", "SELECT 1", "EXEC")
}

func TestTransactionWithLostReplyPublishesAndSelects(t *testing.T) {
	tier.Medium(t)
	h := newHarness(t, "--maxmemory", "2gb")
	c, sub := h.dial(), h.dial()
	sub.do("SUBSCRIBE", "news")
	c.sendTransactionWithLostReply()
	h.runUntilIdle(c, sub)
	if got := c.takeOutput(); !strings.Contains(got, "-NOREPLY ") || !strings.HasSuffix(got, "dropped\r\n") {
		t.Fatalf("got %.200q, want -NOREPLY as the only reply to EXEC", got)
	}
	if got := sub.takeOutput(); !strings.HasSuffix(got, "done\r\n") || c.db != 1 {
		t.Errorf("the subscriber got %q, and database %d is selected", got, c.db)
	}
}

func TestForwardedTransactionWithLostReplySelects(t *testing.T) {
	tier.Medium(t)
	s := newShardPair(t, "--maxmemory", "2gb")
	c := s.local.dial()
	s.expect(c, "+OK\r\n", "SELECT 3")
	c.sendTransactionWithLostReply()
	s.runTurns(c)
	if got := c.takeOutput(); !strings.Contains(got, "-NOREPLY ") || c.db != 1 {
		t.Errorf("got %.200q, and database %d is selected", got, c.db)
	}
}
