package resp

import (
	"slices"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/nodestatus"
)

// sendPipeline sends commands, which are separated by |.
func (c *testConn) sendPipeline(commands string) {
	for line := range strings.SplitSeq(commands, "|") {
		c.send(strings.Fields(line)...)
	}
}

// commitAll runs turns, applies batches and completes ReadIndex rounds until nothing is pending. It returns the number
// of applied entries.
func (h *harness) commitAll(conns ...*testConn) (entries int) {
	h.t.Helper()
	for idle := 0; idle < 3; idle++ {
		h.runUntilIdle(conns...)
		for ; len(h.rep.proposed) > 0; entries++ {
			if err := h.rep.applyOldest(); err != nil {
				h.t.Fatal(err)
			}
			idle = 0
		}
		if len(h.srv.reads.waiting) > 0 {
			h.rep.completeReadRound()
			idle = 0
		}
	}
	return entries
}

// Each of these commands is pipelined between writes, and must not split the pipeline into several log entries. The
// replies must equal those of a server that runs one command at a time.
func TestPipelineTakesOneEntry(t *testing.T) {
	for _, between := range []string{
		"MULTI|INCR a|GET a|EXEC", "MULTI|GET n|EXEC", "MULTI|PING|EXEC", "MULTI|INCR a|PUBLISH c m|WAIT 0 0|EXEC",
		"MULTI|PUBLISH c m|GET n|EXEC", "MULTI|PUBLISH c m|EXEC", "MULTI|INCR a|DISCARD", "MULTI|NOSUCH|EXEC", "EXEC",
		"MULTI|EVAL_RO return(1) 0|EXEC", "UNWATCH", "EVAL return(1) 0", "EVAL_RO return(1) 0",
		"XADD s 0-* f v|XGROUP CREATE s g 0|XREADGROUP GROUP g c STREAMS s >", "SET l 1|LOCK l 1000",
		"PUBLISH c m", "SPUBLISH c m", "PUBSUB NUMSUB c", "PUBSUB SHARDNUMSUB c",
		"WAIT 0 0", "WAIT x 0", "WAITAOF 0 0 0", "WAITAOF 1 0 0",
		"CLIENT ID", "CLIENT GETNAME|CLIENT SETNAME x|CLIENT GETNAME", "CLIENT SETINFO lib-name x", "ACL WHOAMI",
		"CLIENT NO-TOUCH ON", "CLIENT NO-EVICT ON", "CLIENT CAPA redirect", "CLIENT GETREDIR",
		"CLIENT REPLY SKIP|PUBLISH c m", "CLIENT REPLY OFF|MULTI|INCR a|EXEC|MULTI|GET a|EXEC|CLIENT REPLY ON",
		"CLIENT CACHING YES|MULTI|PTTL n|GET n|EXEC",
	} {
		h, twin := newHarness(t), newHarness(t)
		h.rep.status.SyncsAlways, twin.rep.status.SyncsAlways = true, true
		c, one := h.dial(), twin.dial()
		c.do("CLIENT", "TRACKING", "ON", "OPTIN")
		one.do("CLIENT", "TRACKING", "ON", "OPTIN")
		h.rep.completesAtOnce = false
		pipeline, want := strings.Repeat("INCR n|"+between+"|", 5)+"GET n", ""
		for line := range strings.SplitSeq(pipeline, "|") {
			want += one.do(strings.Fields(line)...)
		}
		c.sendPipeline(pipeline)
		if entries := h.commitAll(c); entries != 1 {
			t.Errorf("%s: %d entries", between, entries)
		}
		if got := c.takeOutput(); got != want {
			t.Errorf("%s: got %q, want %q", between, got, want)
		}
	}
}

// These commands depend on the result of earlier requests, or affect later ones, so the pipeline must wait for them.
func TestOrderDependentCommandsPausePipeline(t *testing.T) {
	for _, x := range [][2]string{
		{"MULTI|SELECT 1|EXEC", "+OK\r\n+QUEUED\r\n*1\r\n+OK\r\n:1\r\n"},
		{"MULTI|CLIENT SETNAME x|EXEC|CLIENT GETNAME", "+OK\r\n+QUEUED\r\n*1\r\n+OK\r\n$1\r\nx\r\n:2\r\n"},
		{"MULTI|CLIENT GETNAME|EXEC|CLIENT SETNAME x", "+OK\r\n+QUEUED\r\n*1\r\n$-1\r\n+OK\r\n:2\r\n"},
		{"WATCH n|MULTI|GET n|EXEC", "+OK\r\n+OK\r\n+QUEUED\r\n*1\r\n$1\r\n1\r\n:2\r\n"},
		// These commands block forever, so the write behind them never runs.
		{"WAIT 1 0", ""},
		{"LOCK n 1000 BLOCK 0", ""},
		{"XGROUP CREATE s streams $ MKSTREAM|XREADGROUP GROUP streams c BLOCK 0 STREAMS s >", "+OK\r\n"},
	} {
		between, want := x[0], x[1]
		h := newHarness(t)
		h.rep.completesAtOnce = false
		c := h.dial()
		c.sendPipeline("INCR n|" + between + "|INCR n")
		h.commitAll(c)
		if got := c.takeOutput(); got != ":1\r\n"+want {
			t.Errorf("%s: got %q, want :1 and %q", between, got, want)
		}
	}
}

// A transaction that writes must not overtake an earlier read that waits for its ReadIndex round (rule S3 in doc.go).
func TestTransactionDoesNotOvertakePendingRead(t *testing.T) {
	h := newHarness(t)
	h.rep.completesAtOnce = false
	c := h.dial()
	c.sendPipeline("GET n|MULTI|GET n|EXEC|MULTI|INCR n|EXEC")
	h.runUntilIdle(c)
	if len(h.rep.proposed) > 0 {
		t.Fatal("the write is proposed before the reads have run")
	}
	h.commitAll(c)
	if got, want := c.takeOutput(),
		"$-1\r\n+OK\r\n+QUEUED\r\n*1\r\n$-1\r\n+OK\r\n+QUEUED\r\n*1\r\n:1\r\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// messages returns the payloads of the pub/sub messages that a subscriber has received.
func messages(c *testConn) (texts []string) {
	for message := range strings.SplitSeq(c.takeOutput(), "*3\r\n$7\r\nmessage\r\n") {
		if lines := strings.Fields(message); len(lines) > 0 {
			texts = append(texts, lines[len(lines)-1])
		}
	}
	return texts
}

// A subscriber that receives a message must be able to see the writes pipelined before the PUBLISH. Messages, including
// those of transactions and keyspace events, keep their order even if the sender disconnects.
func TestPublishKeepsOrderWithPipelinedWrites(t *testing.T) {
	for _, goes := range []bool{false, true} {
		h := newHarness(t, "--notify-keyspace-events", "E$")
		c, listener := h.dial(), h.dial()
		listener.do("SUBSCRIBE", "c", "__keyevent@0__:set")
		h.rep.completesAtOnce = false
		c.sendPipeline("SET 1 x|PUBLISH c 2|MULTI|SET 3 x|PUBLISH c 4|EXEC|PUBLISH c 5|MULTI|GET 1|PUBLISH c 6|EXEC|SET 7 x")
		h.runUntilIdle(c, listener)
		c.sendPipeline("PUBLISH c 8|SET 9 x|PUBLISH c 10")
		h.runUntilIdle(c, listener)
		if listener.takeOutput() != "" {
			t.Fatal("a message comes before the write that was sent before it")
		}
		if goes {
			c.Closed()
		}
		h.commitAll(c, listener)
		if got := messages(listener); !slices.Equal(got, strings.Fields("1 2 3 4 5 6 7 8 9 10")) {
			t.Errorf("the client goes: %v; messages %v", goes, got)
		}
	}
}

func TestPublishIsDeliveredBetweenFailedWrites(t *testing.T) {
	h := newHarness(t)
	c, listener := h.dial(), h.dial()
	listener.do("SUBSCRIBE", "c")
	h.rep.completesAtOnce = false
	c.sendPipeline("INCR n|PUBLISH c 1|MULTI|INCR n|PUBLISH c never|EXEC|MULTI|GET n|EXEC|PUBLISH c 2")
	h.runUntilIdle(c)
	h.rep.failOldest(ErrUncertain)
	h.runUntilIdle(c, listener)
	uncertain, queued := "-"+string(errUncertain)+"\r\n", "+QUEUED\r\n"
	want := uncertain + ":1\r\n+OK\r\n" + queued + queued + uncertain + "+OK\r\n" + queued +
		"-" + string(errMasterDown) + "\r\n:1\r\n"
	if got := c.takeOutput(); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	if got := messages(listener); !slices.Equal(got, []string{"1", "2"}) {
		t.Errorf("messages %v", got)
	}
}

// A WAIT that is pipelined between writes of one entry counts the followers that have this entry, not the previous one.
func TestPipelinedWaitCountsAcksForItsOwnEntry(t *testing.T) {
	h := newHarness(t)
	c := h.dial()
	c.do("SET", "a", "1")
	g := &h.rep.status.Groups[0]
	g.Members = append(g.Members, nodestatus.Member{Number: 2, Voter: true}, nodestatus.Member{Number: 3, Voter: true})
	for _, m := range g.Members[1:] {
		h.srv.acks.logEnds[m.Number] = logPosition{index: h.rep.index, term: g.LastTerm}
	}
	h.rep.completesAtOnce = false
	c.sendPipeline("INCR a|WAIT 1 0|INCR a")
	if entries, got := h.commitAll(c), c.takeOutput(); entries != 1 || got != ":2\r\n:1\r\n:3\r\n" {
		t.Errorf("%d entries, and %q", entries, got)
	}
}

func TestForwardedPipelinedTransactionsAreBatched(t *testing.T) {
	s := newShardPair(t)
	c := s.local.dial()
	s.expect(c, "+OK\r\n", "SELECT 3")
	before := s.remote.rep.index
	var lines []string
	want := ""
	for _, n := range []string{"1", "2", "3"} {
		lines = append(lines, "MULTI", "INCR a", "EXEC", "PUBLISH c m")
		want += "+OK\r\n+QUEUED\r\n*1\r\n:" + n + "\r\n:0\r\n"
	}
	s.expect(c, want, lines...)
	if s.remote.rep.index != before+1 {
		t.Errorf("%d entries", s.remote.rep.index-before)
	}
}

// A forwarded read is resent after its session breaks. The CLIENT CACHING YES before the read must still apply,
// although the client has sent other commands since.
func TestClientCachingAppliesToRetriedRead(t *testing.T) {
	s := newShardPair(t)
	c, writer := s.local.dial(), s.remote.dial()
	c.do("HELLO", "3")
	s.expect(c, "+OK\r\n+OK\r\n", "CLIENT TRACKING ON OPTIN", "SELECT 3")
	c.sendPipeline("CLIENT CACHING YES|MULTI|GET a|EXEC|PING")
	s.local.turn(c)
	s.pipes[1].Close()
	s.runTurns(c)
	c.takeOutput()
	s.expect(writer, "+OK\r\n+OK\r\n", "SELECT 3", "SET a 1")
	s.expect(c, ">2\r\n$10\r\ninvalidate\r\n*1\r\n$1\r\na\r\n")
}

func TestHugeTimeoutsDoNotOverflow(t *testing.T) {
	c := newHarness(t).dial()
	c.expect(":0\r\n", "WAIT", "0", "9000000000000000000")
	c.expect("-ERR timeout is out of range\r\n", "WAIT", "0", "9223372036854775807")
	c.expect("+OK\r\n", "CLIENT", "PAUSE", "10000000000000", "WRITE")
	c.expect("", "SET", "a", "1")
}

// A read that waits for its ReadIndex round must not see a later write of its connection (rule S3 in doc.go).
func TestWriteDoesNotOvertakePendingRead(t *testing.T) {
	h := newHarness(t)
	h.rep.completesAtOnce = false
	c := h.dial()

	c.send("GET", "n")
	h.runUntilIdle(c)
	c.send("INCR", "n")
	h.runUntilIdle(c)
	if len(h.rep.proposed) > 0 {
		t.Fatal("the write is proposed before the read has run")
	}

	h.commitAll(c)
	if got, want := c.takeOutput(), "$-1\r\n:1\r\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
