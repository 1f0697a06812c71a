package resp

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/engine"
)

// partOfB is the slot range of the key "b". In a shardPair with a partitioned database 0, the keys "b" and "c" are on
// the first shard, and "a" is on the second.
var partOfB = engine.PartOf(engine.SlotOf([]byte("b")))

// allSlotReads lists the commands that read all hash slots, with their replies if only the key "b" exists.
var allSlotReads = []struct{ line, want string }{
	{"DBSIZE", ":1\r\n"},
	{"KEYS *", "*1\r\n$1\r\nb\r\n"},
	{"KEYS b", "*1\r\n$1\r\nb\r\n"},
	{"RANGE - +", "*1\r\n$1\r\nb\r\n"},
	{"RANDOMKEY", "$1\r\nb\r\n"},
}

// takeOverPartOfB makes the second shard take over partOfB, and creates the key there. It does not update the
// placement.
func (s *shardPair) takeOverPartOfB(key string) {
	s.t.Helper()
	s.apply(s.remote, func(b *engine.BatchWriter) {
		b.Take(2, partOfB)
		b.Command(0, [][]byte{[]byte("SET"), []byte(key), []byte("1")})
	})
}

func newPairWithKey(t *testing.T) (*shardPair, *testConn) {
	s := newShardPair(t)
	s.partitionDB0()
	c := s.local.dial()
	s.expect(c, "+OK\r\n", "SET b 1")
	return s, c
}

func TestReadOfAllSlotsWaitsForSlotsThatNoShardOwns(t *testing.T) {
	for _, read := range allSlotReads {
		s, c := newPairWithKey(t)
		s.giveUpDB(s.local, partOfB)
		s.expect(c, "", read.line)

		s.takeOverPartOfB("b")
		s.setPlacement(partOfB, 2)
		s.expect(c, read.want)
	}
}

// Both shards hold the key "b". A read of all slots sees that state if the key moves after the read has visited the
// first shard, and before it visits the second.
func TestReadOfAllSlotsCountsMovedSlotsOnce(t *testing.T) {
	for _, read := range allSlotReads {
		s, c := newPairWithKey(t)
		s.takeOverPartOfB("b")
		s.expect(c, read.want, read.line)
	}
}

// One slot range has no owner, so the read keeps asking for it and is refused. Those later messages must not corrupt
// the replies that the read has already merged.
func TestMergedReplySurvivesLaterMessages(t *testing.T) {
	for _, owner := range []uint32{1, 2} {
		s := newShardPair(t)
		s.partitionDB0()
		c := s.local.dial()
		last := engine.Numbers - 1
		s.giveUpDB(s.remote, last)
		s.expect(c, "", "RANDOMKEY")

		s.setPlacement(last, owner)
		s.expect(c, "")
		s.apply([]*harness{s.local, s.remote}[owner-1], func(b *engine.BatchWriter) { b.Take(2, last) })
		s.expect(c, "$-1\r\n")
	}
}

func TestReadOfAllSlotsFailsIfSlotsStayWithoutOwner(t *testing.T) {
	s, c := newPairWithKey(t)
	s.giveUpDB(s.local, partOfB)
	s.expect(c, "", "DBSIZE")

	s.local.now.Mono += forwardTimeout
	s.runTurns(c)
	if got := c.takeOutput(); !strings.HasPrefix(got, "-MASTERDOWN") {
		t.Errorf("got %q, want -MASTERDOWN", got)
	}
}

func TestReadOfAllSlotsInsideOnceWaitsForSlotsToo(t *testing.T) {
	s, c := newPairWithKey(t)
	c.send("ONCE", "NEW")
	s.runTurns(c)
	session := strings.Fields(c.takeOutput())[1]

	s.giveUpDB(s.local, partOfB)
	s.expect(c, "", "ONCE "+session+" 1 DBSIZE")
	s.takeOverPartOfB("b")
	s.setPlacement(partOfB, 2)
	s.expect(c, ":1\r\n")
}

// moveAllSlotsToFirst moves all slots of the second shard to the first shard.
func (s *shardPair) moveAllSlotsToFirst() {
	for part := engine.PartsFrom + engine.Parts/2; part < engine.Numbers; part++ {
		s.apply(s.remote, func(b *engine.BatchWriter) { b.Leave(2, part) })
		s.apply(s.local, func(b *engine.BatchWriter) { b.Take(2, part) })
		s.setPlacement(part, 1)
	}
}

// The placement assigns all slots to one shard, which has since given a slot range away. The first DBSIZE has to wait
// for that range, and must still not count the SET that is pipelined behind it.
func TestReadOfAllSlotsSeesNoLaterWriteOfItsConnection(t *testing.T) {
	s, c := newPairWithKey(t)
	s.moveAllSlotsToFirst()
	s.giveUpDB(s.local, partOfB)
	s.expect(c, "", "DBSIZE", "SET c 1", "DBSIZE")

	s.takeOverPartOfB("b")
	s.setPlacement(partOfB, 2)
	s.expect(c, ":1\r\n+OK\r\n:2\r\n")
}

// A node with outdated cluster metadata does not know that database 0 is partitioned, so it starts the requests behind
// a read of all slots without waiting for that read.
func TestReadOfAllSlotsWithOutdatedPlacement(t *testing.T) {
	for _, shard := range []uint32{1, 2} {
		s, c := newPairWithKey(t)
		s.expect(c, "+OK\r\n", "SET a 1")
		current := s.local.rep.placement
		outdated := &Placement{Own: 1, Shards: true}
		for number := range outdated.Of {
			outdated.Of[number] = shard
		}

		s.local.rep.placement = outdated
		s.expect(c, "", "DBSIZE")
		s.local.rep.placement = current
		s.expect(c, ":2\r\n")

		// The pipelined write goes either to the slots that the read still has to visit, or to those that it has
		// visited.
		for _, key := range []string{"{a}new", "{b}new"} {
			s.expect(c, ":0\r\n", "DEL {a}none")
			s.local.rep.placement = outdated
			c.sendLines("DBSIZE", "SET "+key+" 1")
			s.runTurns(c)
			s.local.rep.placement = current
			s.runTurns(c)
			got := c.takeOutput()
			if got != ":2\r\n+OK\r\n" && got != "-"+string(errOvertaken)+"\r\n+OK\r\n" {
				t.Errorf("shard %d, key %s: got %q, want 2 keys or a refusal", shard, key, got)
			}
			s.expect(c, ":1\r\n", "DEL "+key)
		}
	}
}

func TestClusterPortStillCountsOneShard(t *testing.T) {
	s, c := newPairWithKey(t)
	s.expect(c, "+OK\r\n", "SET a 1")
	c.mode = Cluster
	s.expect(c, ":1\r\n", "DBSIZE")
}

func TestClientsCannotSkipSlots(t *testing.T) {
	s, c := newPairWithKey(t)
	c.send(skipSlotsCommand, allSlots.String())
	s.runTurns(c)
	if got := c.takeOutput(); !strings.HasPrefix(got, "-ERR unknown command '"+skipSlotsCommand+"'") {
		t.Errorf("got %q, want the error for an unknown command", got)
	}
}

// A background read freezes its view of the data only when it starts. Slots can move to another shard while the read is
// still waiting to start.
func TestWaitingBackgroundReadNoticesMovedSlots(t *testing.T) {
	for _, test := range []struct{ lines, want string }{
		{"KEYS *zzz", "*1\r\n$6\r\n{b}zzz\r\n"},
		{"MULTI,KEYS *zzz,EXEC", "+OK\r\n+QUEUED\r\n-CROSSSLOT These databases are on different shards\r\n"},
	} {
		s, c := newPairWithKey(t)
		s.moveAllSlotsToFirst()
		for i := range engine.ShortRead {
			c.send("SET", fmt.Sprint("{c}", i), "1")
		}
		c.send("SET", "{b}zzz", "1")
		s.runTurns(c)
		c.takeOutput()

		var jobs []func()
		s.local.srv.background = func(work, done func()) { jobs = append(jobs, func() { work(); done() }) }
		reads := &s.local.srv.backgroundReads
		occupant := &readJob{hasEarlyView: true, scratch: s.local.srv.scratch.Apart()}
		reads.running = slices.Repeat([]*readJob{occupant}, readsRunningMax)
		c.sendLines(strings.Split(test.lines, ",")...)
		s.runTurns(c)
		if len(reads.waiting) != 1 {
			t.Fatalf("%s: %d reads wait for the background, want 1", test.lines, len(reads.waiting))
		}

		s.giveUpDB(s.local, partOfB)
		s.takeOverPartOfB("{b}zzz")
		s.setPlacement(partOfB, 2)
		reads.running = nil
		reads.startWaiting()
		for ; len(jobs) > 0; jobs = jobs[1:] {
			jobs[0]()
		}
		s.expect(c, test.want)
	}
}
