package resp

import (
	"encoding/binary"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/nodestatus"
	"github.com/laurocaetano/foxtail/engine"
)

// expectPending sends a command, and fails the test if the server replies immediately.
func (c *testConn) expectPending(words ...string) {
	c.h.t.Helper()
	if got := c.do(words...); got != "" {
		c.h.t.Fatalf("%q: got %q at once", words, got)
	}
}

// addTwoVoters makes the harness a member of a three-node cluster, with every entry synced to its own log. The result
// collects the messages that the node sends to the other nodes.
func addTwoVoters(h *harness) (told *[][]byte) {
	g := &h.rep.status.Groups[0]
	g.Last, g.LastTerm, g.Durable = 1000, 3, 1000
	for n := uint64(2); n <= 3; n++ {
		g.Members = append(g.Members, nodestatus.Member{Number: n, Voter: true})
	}
	h.rep.status.SyncsAlways = true
	told = &[][]byte{}
	h.srv.peers.broadcast = func(data []byte) { *told = append(*told, append([]byte(nil), data...)) }
	return told
}

func logEndMessage(asker, node, index, term, durable uint64) []byte {
	b := []byte{msgVersion, msgLogEnd}
	for _, x := range []uint64{asker, node, index, term, durable} {
		b = binary.LittleEndian.AppendUint64(b, x)
	}
	return b
}

func TestWaitQueriesReplicasAndCountsAcks(t *testing.T) {
	h := newHarness(t)
	told := addTwoVoters(h)
	c := h.dial()
	c.expect("+OK\r\n", "SET", "a", "1")
	c.expect(":1\r\n", "WAIT", "1", "0") // A committed write is on a majority, which includes one follower.
	c.expectPending("WAIT", "2", "0")
	if len(*told) == 0 || (*told)[0][1] != msgLogEndRequest {
		t.Fatalf("asked %v", *told)
	}
	at := h.rep.eng.Applied()
	for _, answer := range [][]byte{
		logEndMessage(1, 2, at, 2, at),     // an earlier term, so the entry may be a different one
		logEndMessage(1, 2, at-1, 3, at-1), // an index before the write
		logEndMessage(9, 2, at, 3, at),     // addressed to another node
		logEndMessage(1, 7, at, 3, at),     // sent by a node that is not a member
		logEndMessage(1, 2, at, 3, at),     // valid, but only one of the two required followers
	} {
		h.srv.Deliver(answer)
		h.turn()
		if got := c.takeOutput(); got != "" {
			t.Fatalf("answered %q after %v", got, answer)
		}
	}
	h.srv.Deliver(logEndMessage(1, 3, at, 3, at-1)) // Node 3 has written the entry, but has not synced it.
	h.turn()
	if got := c.takeOutput(); got != ":2\r\n" {
		t.Fatalf("got %q", got)
	}
	c.expectPending("WAITAOF", "1", "2", "0")
	h.srv.Deliver(logEndMessage(1, 3, at, 3, at))
	h.turn()
	if got := c.takeOutput(); got != "*2\r\n:1\r\n:2\r\n" {
		t.Fatalf("got %q", got)
	}
}

func TestWaitEndsAtTimeoutOrDisconnect(t *testing.T) {
	h := newHarness(t)
	addTwoVoters(h)
	c, other := h.dial(), h.dial()
	c.expectPending("WAIT", "3", "50")
	h.now.Mono += 49 * time.Millisecond
	h.turn()
	if got := c.takeOutput(); got != "" {
		t.Fatalf("too early: %q", got)
	}
	h.now.Mono += time.Millisecond
	h.turn()
	if got := c.takeOutput(); got != ":1\r\n" {
		t.Fatalf("at its time: %q", got)
	}
	for mode, want := range map[string]string{"TIMEOUT": ":1\r\n", "ERROR": "-" + string(errUnblocked) + "\r\n"} {
		c.expectPending("WAIT", "3", "0")
		other.expect(":1\r\n", "CLIENT", "UNBLOCK", fmt.Sprint(c.id), mode)
		if got := c.takeOutput(); got != want {
			t.Errorf("%s: %q", mode, got)
		}
	}
	c.expectPending("WAIT", "3", "0")
	c.sock.eof = true
	h.turn(c)
	h.now.Mono += halfClosedIdleMax // A half-closed client may still want the reply.
	h.runUntilIdle()
	if n := h.srv.Blocked(); n != 0 {
		t.Errorf("%d wait after their client has gone", n)
	}
}

func TestWaitRejectsInvalidArguments(t *testing.T) {
	h := newHarness(t)
	c := h.dial()
	for _, x := range []struct {
		want  engine.Error
		words []string
	}{
		{engine.ErrNotInt, []string{"WAIT", "x", "1"}},
		{errTimeoutNotInt, []string{"WAIT", "1", "x"}},
		{"ERR timeout is out of range", []string{"WAIT", "1", "9223372036854775807"}},
		{errTimeoutNegative, []string{"WAIT", "1", "-1"}},
		{"ERR value is out of range, value must between 0 and 1", []string{"WAITAOF", "2", "0", "0"}},
		{"ERR value is out of range, must be positive", []string{"WAITAOF", "0", "-1", "0"}},
	} {
		c.expect("-"+string(x.want)+"\r\n", x.words...)
	}
	h.rep.status.AppendOnly = false
	c.expect("-ERR WAITAOF cannot be used when numlocal is set but appendonly is disabled.\r\n",
		"WAITAOF", "1", "0", "0")
}

func TestDebugSleepDoesNotBlockOtherClients(t *testing.T) {
	h := newHarness(t, "--enable-debug-command", "yes")
	c, other := h.dial(), h.dial()
	c.expectPending("DEBUG", "SLEEP", "0.5")
	other.expect("+PONG\r\n", "PING")
	c.send("PING")
	h.now.Mono += 500 * time.Millisecond
	h.runUntilIdle(c)
	if got := c.takeOutput(); got != "+OK\r\n+PONG\r\n" {
		t.Errorf("got %q", got)
	}
}

// The first shard has a second copy of each write, whereas the second shard, which has database 3, has none.
func TestWaitAsksTheShardsOfAllWrittenDatabases(t *testing.T) {
	for requests, want := range map[string]int{
		"SELECT 3, SET k 1, SELECT 4":                          0,
		"SELECT 3, SET k 1, SELECT 4, SET k 1":                 0,
		"SELECT 4, MULTI, SELECT 3, SET k 1, SELECT 4, EXEC":   0,
		"SELECT 4, FLUSHALL":                                   0,
		"SELECT 4, SET k 1, SELECT 3":                          0,
		"SELECT 3, GET k, SELECT 4, SET k 1":                   1,
		"SELECT 3, SCRIPT LOAD return(1), SELECT 4, SET k 1":   1,
		"SELECT 3, MULTI, SET k 1, DISCARD, SELECT 4, SET k 1": 1,
	} {
		t.Run(requests, func(t *testing.T) {
			s := newShardPair(t)
			addTwoVoters(s.local)
			c := s.local.dial()
			c.sendLines(strings.Split(requests, ", ")...)
			s.runTurns(c)
			c.takeOutput()
			s.expect(c, fmt.Sprintf(":%d\r\n", want), "WAIT 0 0")
			c.sendLines("WAITAOF 0 0 0")
			s.runTurns(c)
			if got := c.takeOutput(); !strings.HasSuffix(got, fmt.Sprintf(":%d\r\n", want)) {
				t.Errorf("WAITAOF replies %q, want %d other copies", got, want)
			}
		})
	}
}

// The write precedes the second shard.
func TestWaitFollowsAWrittenDatabaseToItsNewShard(t *testing.T) {
	for _, write := range [][]string{{"SELECT 5", "SET k 1"}, {"SET k 1", "MOVE k 5"}} {
		s := newShardPair(t)
		addTwoVoters(s.local)
		s.local.rep.placement.Shards = false
		c := s.local.dial()
		c.sendLines(write...)
		s.runTurns(c)
		c.takeOutput()

		s.setPlacement(5, 2)
		s.expect(c, "+OK\r\n:0\r\n", "SELECT 4", "WAIT 0 0")
	}
}

func TestWaitAtSeveralShardsConfirmsNoUncertainWrite(t *testing.T) {
	s := newShardPair(t)
	c := s.local.dial()
	s.expect(c, "+OK\r\n+OK\r\n+OK\r\n", "SELECT 3", "SET k 1", "SELECT 4")
	s.propose(c, "SET k 1")
	s.local.rep.failOldest(ErrUncertain)
	s.local.rep.completesAtOnce = true
	s.expect(c, uncertainLine+uncertainLine, "WAIT 0 0")
	s.expect(c, "+OK\r\n+OK\r\n:0\r\n", "SELECT 3", "SET k 2", "WAIT 0 0")
}
