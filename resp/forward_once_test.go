package resp

import (
	"strings"
	"testing"
)

// A script without keys can run on any shard, but only one shard has its stored reply.
func TestCallWithoutKeysRunsOnceInAPartitionedDatabase(t *testing.T) {
	const script = "EVAL redis.call('select',5)return(redis.call('incr','n')) 0"
	for name, isTransaction := range map[string]bool{"script": false, "transaction": true} {
		t.Run(name, func(t *testing.T) {
			s, c := newPairWithKey(t)
			s.remote.rep.openSession = s.local.rep.openSession
			once := s.insideOnce(c, "")
			lines, want := []string{once + script}, ":1\r\n"
			if isTransaction {
				lines, want = []string{"MULTI", once, script, "EXEC"}, "+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n+OK\r\n:1\r\n"
			}
			s.expect(c, want, lines...)

			retry := s.remote.dial()
			retry.sendLines(lines...)
			for range 5 {
				s.remote.turn(retry)
				s.remote.now.Mono += forwardBackoffMax
				s.runTurns()
			}
			s.expect(c, "+OK\r\n$1\r\n1\r\n", "SELECT 5", "GET n")
			if dbs := s.remote.rep.eng.Stats().DBs; len(dbs) > 0 {
				t.Errorf("the retry has run on the second shard, which now has %+v", dbs)
			}
			if got := retry.takeOutput(); got != want {
				t.Errorf("the retry gets %q, want %q", got, want)
			}
		})
	}
}

// The stored reply moves with slot 0, so a move of the two databases would let a retry swap them back.
func TestSwapInsideOnceNeedsTheShardOfItsReply(t *testing.T) {
	s, c := newPairWithKey(t)
	s.setPlacement(4, 2)
	once := s.insideOnce(c, "")
	for _, lines := range [][]string{{once + "SWAPDB 3 4"}, {"MULTI", once, "SWAPDB 3 4", "EXEC"}} {
		c.sendLines(lines...)
		s.runTurns(c)
		if got := c.takeOutput(); !strings.Contains(got, "-CROSSSLOT ") {
			t.Errorf("%q: got %q", lines, got)
		}
	}
	s.expect(c, "+OK\r\n+OK\r\n", "SELECT 3", once+"SWAPDB 3 4")
}

// The watched key decides the shard of a transaction without keys, and keeps its reply.
func TestWatchedKeyLocatesATransactionWithoutKeys(t *testing.T) {
	s, c := newPairWithKey(t)
	s.expect(c, "+OK\r\n+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n+OK\r\n:7\r\n", "WATCH a", "MULTI", s.insideOnce(c, ""),
		"EVAL return(7) 0", "EXEC")
	s.handOver(partOfA, s.remote, s.local)
	if n := s.remote.rep.eng.OnceBytes(); n > 0 {
		t.Errorf("%d bytes of replies have not left with the watched key", n)
	}
}

// A refusal by the client's own shard would make the node resend the call, and give up the session of a later WATCH.
func TestCallWithoutKeysGoesStraightToTheShardOfItsReply(t *testing.T) {
	s, c := newPairWithKey(t)
	s.remote.rep.openSession = s.local.rep.openSession
	script, transaction := s.insideOnce(c, "EVAL return(7) 0"), s.insideOnce(c, "")
	entries := s.remote.rep.index
	other := s.remote.dial()
	other.sendLines(script, "MULTI", transaction, "EVAL return(7) 0", "EXEC")
	s.remote.turn(other)
	s.runTurns()
	if got, want := other.takeOutput(), ":7\r\n+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n+OK\r\n:7\r\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	if n := s.remote.rep.index - entries; n > 0 {
		t.Errorf("the client's shard has applied %d entries", n)
	}
}
