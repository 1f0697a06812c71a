package resp

import (
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/engine"
)

var partOfA = engine.PartOf(engine.SlotOf([]byte("a")))

const uncertainLine = "-" + string(errUncertain) + "\r\n"

// eachFlush runs a test once with FLUSHDB and once with FLUSHALL. Database 0 is partitioned, and has the key "b" on the
// first shard.
func eachFlush(t *testing.T, test func(s *shardPair, c *testConn, flush string)) {
	for _, flush := range []string{"FLUSHDB", "FLUSHALL"} {
		t.Run(flush, func(t *testing.T) {
			s, c := newPairWithKey(t)
			s.setPlacement(3, 1)
			test(s, c, flush)
		})
	}
}

// insideOnce creates a ONCE session, and returns the command line wrapped as the first request of that session.
func (s *shardPair) insideOnce(c *testConn, line string) string {
	c.send("ONCE", "NEW")
	s.runTurns(c)
	return "ONCE " + strings.Fields(c.takeOutput())[1] + " 1 " + line
}

// handOver moves a slot range to another shard, and creates the given keys there. It does not update the placement, so
// the nodes still route to the old shard.
func (s *shardPair) handOver(part int, from, to *harness, keys ...string) {
	s.apply(from, func(b *engine.BatchWriter) {
		b.Leave(3, part)
		b.Forget(3, part)
	})
	s.apply(to, func(b *engine.BatchWriter) {
		b.Take(3, part)
		for _, key := range keys {
			b.Command(0, [][]byte{[]byte("SET"), []byte(key), []byte("1")})
		}
	})
}

// drainSecond moves all slots of the second shard to the first shard.
func (s *shardPair) drainSecond() {
	for part := engine.PartsFrom + engine.Parts/2; part < engine.Numbers; part++ {
		s.handOver(part, s.remote, s.local)
		s.setPlacement(part, 1)
	}
}

// flushAround sends a flush, and calls between after the first shard has applied the flush and before the second does.
func (s *shardPair) flushAround(c *testConn, flush string, between func()) {
	s.t.Helper()
	s.remote.rep.completesAtOnce = false
	s.expect(c, "", flush)
	between()

	s.remote.rep.completesAtOnce = true
	if err := s.remote.rep.applyOldest(); err != nil {
		s.t.Fatal(err)
	}
}

// expectTimeout checks that the oldest request waits, and then gets -UNCERTAIN.
func (s *shardPair) expectTimeout(c *testConn) {
	s.t.Helper()
	s.expect(c, "")
	s.local.now.Mono += forwardTimeout
	s.expect(c, uncertainLine)
}

func TestFlushIsRepeatedIfAMoveEndsMeanwhile(t *testing.T) {
	eachFlush(t, func(s *shardPair, c *testConn, flush string) {
		s.flushAround(c, flush, func() {
			s.handOver(partOfA, s.remote, s.local, "a")
			s.setPlacement(partOfA, 1)
			s.runTurns(c)
		})
		s.expect(c, "+OK\r\n$-1\r\n$-1\r\n", "GET a", "GET b")
	})
}

// The outdated placement assigns all slots to the first shard, although one slot range has moved to the second. The
// flush must wait for the new placement, and then flush that range too.
func TestFlushAwaitsANewPlacement(t *testing.T) {
	for _, isOnce := range []bool{false, true} {
		eachFlush(t, func(s *shardPair, c *testConn, flush string) {
			if isOnce {
				flush = s.insideOnce(c, flush)
			}
			s.drainSecond()
			s.handOver(partOfB, s.local, s.remote, "b")
			s.expect(c, "", flush)

			// The retry must not flush the first shard again, so this key survives.
			s.expect(s.local.dial(), "+OK\r\n", "SET c 1")
			s.setPlacement(partOfB, 2)
			s.expect(c, "+OK\r\n*1\r\n$1\r\nc\r\n", "KEYS *")
		})
	}
}

func TestFlushIsUncertainIfThePlacementStaysOutdated(t *testing.T) {
	eachFlush(t, func(s *shardPair, c *testConn, flush string) {
		s.drainSecond()
		s.handOver(partOfB, s.local, s.remote, "b")
		c.sendLines(flush)
		s.expectTimeout(c)
	})
}

func TestFlushIsUncertainAtANodeThatKnowsOneShard(t *testing.T) {
	eachFlush(t, func(s *shardPair, c *testConn, flush string) {
		s.local.rep.placement = &Placement{}
		s.runTurns(c)
		s.expect(c, uncertainLine, flush)
	})
}

func TestFlushInsideOnceAwaitsAHandoverAndRunsOnce(t *testing.T) {
	eachFlush(t, func(s *shardPair, c *testConn, flush string) {
		flush = s.insideOnce(c, flush)
		s.apply(s.local, func(b *engine.BatchWriter) { b.Leave(3, partOfB) })
		s.expect(c, "", flush)

		s.handOver(partOfB, s.local, s.remote, "b")
		s.setPlacement(partOfB, 2)
		s.expect(c, "+OK\r\n:0\r\n", "DBSIZE")
		s.expect(c, "+OK\r\n+OK\r\n+OK\r\n:2\r\n", "SET a 1", "SET c 1", flush, "DBSIZE")
	})
}

// The first shard deletes its spare copy of the selected database, but must keep its reply to the flush.
func TestRetriedFlushDeletesNoWriteAfterASpareCopyHasGone(t *testing.T) {
	s := newShardPair(t)
	s.apply(s.local, func(b *engine.BatchWriter) { b.Spare(1, 3) })
	c := s.local.dial()
	flush := s.insideOnce(c, "FLUSHALL")
	s.expect(c, "+OK\r\n+OK\r\n+OK\r\n+OK\r\n", "SELECT 3", flush, "SELECT 0", "SET k 1")

	s.apply(s.local, func(b *engine.BatchWriter) { b.Forget(1, 3) })
	s.expect(c, "+OK\r\n+OK\r\n+OK\r\n:1\r\n", "SELECT 3", flush, "SELECT 0", "EXISTS k")
}

func TestFlushInsideOnceReportsMissedData(t *testing.T) {
	eachFlush(t, func(s *shardPair, c *testConn, flush string) {
		s.flushAround(c, s.insideOnce(c, flush), func() {
			s.handOver(partOfA, s.remote, s.local, "a")
			s.setPlacement(partOfA, 1)
		})
		s.expectTimeout(c)
		s.expect(c, "*1\r\n$1\r\na\r\n", "KEYS *")
	})
}

// ONCE stores the first shard's reply with slot 0, which then moves to the second shard. The second shard would repeat
// that stored OK without flushing, so the outcome must be reported as unknown.
func TestFlushInsideOnceIsUncertainIfItsStoredReplyMoves(t *testing.T) {
	eachFlush(t, func(s *shardPair, c *testConn, flush string) {
		s.flushAround(c, s.insideOnce(c, flush), func() { s.handOver(engine.PartOf(0), s.local, s.remote) })
		s.expectTimeout(c)
	})
}

// The second shard has dropped the reply of this flush, as if the record had come with data from the first shard. The
// call has flushed the first shard, so it must not claim that it has not run.
func TestFlushInsideOnceIsUncertainIfALaterShardHasNoReply(t *testing.T) {
	eachFlush(t, func(s *shardPair, c *testConn, flush string) {
		flush = s.insideOnce(c, flush)
		s.applyLine(s.remote, 0, strings.Replace(flush, " 1 ", "2 1 ", 1)) // In the log, the protocol ends the session.
		s.apply(s.remote, func(b *engine.BatchWriter) { b.Leave(2, 9) })
		s.expect(c, uncertainLine+":0\r\n", flush, "EXISTS b")
	})
}

func TestClusterPortStillFlushesOneShard(t *testing.T) {
	s, c := newPairWithKey(t)
	s.expect(c, "+OK\r\n", "SET a 1")
	c.mode = Cluster
	s.expect(c, "+OK\r\n", "FLUSHDB")
	s.expect(s.local.dial(), "*1\r\n$1\r\na\r\n", "KEYS *")
}

var flushDuringMoveLine = "-" + string(errFlushDuringMove) + "\r\n"

func TestClusterPortRefusesAFlushWhileSlotsMove(t *testing.T) {
	s, c := newPairWithKey(t)
	c.mode = Cluster
	s.local.rep.placement.Moving[partOfA] = true
	s.expect(c, flushDuringMoveLine+"$1\r\n1\r\n", "FLUSHDB", "GET b")
	s.expect(s.local.dial(), "+OK\r\n:0\r\n", "FLUSHDB", "DBSIZE")

	s.local.rep.placement.Moving[partOfA] = false
	s.local.rep.placement.Moving[3] = true
	s.expect(c, "+OK\r\n", "FLUSHDB")
}

// The shard hands slots over, although the node's placement shows no move yet.
func TestClusterPortForwardsNoFlushDuringAHandover(t *testing.T) {
	s, c := newPairWithKey(t)
	s.expect(c, "+OK\r\n", "SET a 1")
	c.mode = Cluster
	s.apply(s.local, func(b *engine.BatchWriter) { b.Leave(2, partOfB) })
	s.expect(c, flushDuringMoveLine+"+PONG\r\n", "FLUSHDB", "PING")

	s.apply(s.local, func(b *engine.BatchWriter) { b.Take(2, partOfB) })
	s.expect(s.local.dial(), ":2\r\n", "DBSIZE")
}
