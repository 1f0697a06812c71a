package resp

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/balance"
)

// newIndexedShards returns two shards, each with an indexed database whose number is that of the shard.
func newIndexedShards(t *testing.T) (home *harness, ask func(command string) string) {
	l := newShardedNodes(t, 2)
	l.settle(time.Second)
	for i, node := range l.nodes {
		c := node.dial()
		c.do("SELECT", strconv.Itoa(i+1))
		c.expect("+OK\r\n", "FT.CREATE", "i", "SCHEMA", "u", "TEXT")
		for key := range 20 {
			var text strings.Builder
			for word := range 100 {
				fmt.Fprintf(&text, "w%dx%d ", key, word)
			}
			c.expect(":1\r\n", "HSET", strconv.Itoa(key), "u", text.String())
		}
		c.do("FT.SEARCH", "i", "w0x0")
	}

	home = l.nodes[0]
	shards := home.srv.topology.shards.(*stubShards)
	for db := range home.rep.placement.Of {
		shards.setPlacement(db, 1)
	}
	shards.setPlacement(2, 2)
	c := home.dial()
	return home, func(command string) string {
		now := c.do(strings.Fields(command)...)
		l.deliver()
		return replyAsWords(now + c.takeOutput())
	}
}

func TestMovesCountSearchIndexes(t *testing.T) {
	const fits = "database 2 from shard 2 to 1"
	for name, test := range map[string]struct {
		percent  int // maxmemory, relative to the memory of both shards
		eviction engine.Eviction
		want     string
	}{
		"no room":      {90, engine.Eviction{}, "ERR shard 1 would get"},
		"room":         {110, engine.Eviction{}, fits},
		"without TTLs": {90, engine.Eviction{By: engine.EvictLRU, Volatile: true}, "ERR shard 1 would get"},
		"eviction":     {90, engine.Eviction{By: engine.EvictLRU}, fits + " warning: shard 1 will evict"},
	} {
		t.Run(name, func(t *testing.T) {
			home, ask := newIndexedShards(t)
			home.srv.lim.maxMemory = 2 * home.srv.engine().MemoryUsed() * test.percent / 100
			home.srv.lim.eviction = test.eviction
			for _, command := range []string{"FOXTAIL MOVE DB 2 TO 1 DRYRUN", "FOXTAIL DRAIN SHARD 2 DRYRUN"} {
				if got := ask(command); !strings.HasPrefix(got, test.want) {
					t.Errorf("%s: got %q, want %q", command, got, test.want)
				}
			}
		})
	}
}

func TestBalancePlansWithSearchIndexes(t *testing.T) {
	home, _ := newIndexedShards(t)
	list := []shardSummary{{dbs: []engine.DBStats{{DB: 1, Bytes: 100}}, indexBytes: map[int]int{1: 900}}}
	dbs := home.srv.topology.databasesForPlanner(list, false)
	if got := dbs[1].Load; got != 1000 {
		t.Errorf("database 1 has the load %d, want 1000", got)
	}
}

// A source that has not reported its size would otherwise count as empty.
func TestMoveFromASilentShardIsRefusedIfTheTargetCanFill(t *testing.T) {
	home, _ := newIndexedShards(t)
	home.srv.lim.maxMemory = 1 << 30
	list := []shardSummary{{Shard: Shard{Number: 1}, hasReplied: true}, {Shard: Shard{Number: 2}}}
	moves := []balance.Move{{DB: 2, From: 2, To: 1}}
	if _, got := home.srv.topology.checkRoom(list, moves); got != errSilentShard(2) {
		t.Errorf("got %q, want %q", got, errSilentShard(2))
	}
}

// The leader and one follower have just restarted, and the other follower has built the index.
func TestLargestReportedIndexSizeCounts(t *testing.T) {
	l := &topology{placement: &Placement{}}
	v := shardSummary{Shard: Shard{Number: firstShard}}
	ofLeader := indexedRecord{databaseRecord: databaseRecord{DB: 1, Keys: 1, Bytes: 100}}
	v.addNode(l, nodeRecord{leads: true}, []string{encodeRecord(&ofLeader)})
	for _, bytes := range []int{700, 0} {
		v.addNode(l, nodeRecord{}, []string{encodeRecord(&indexedRecord{databaseRecord{DB: 1}, bytes})})
	}

	if v.indexBytes[1] != 700 || len(v.dbs) != 1 || v.dbs[0].Bytes != 100 {
		t.Errorf("the shard has the databases %v and the indexes %v", v.dbs, v.indexBytes)
	}
}

func TestArrivingDatabaseIsCountedBeforeAndAfterItsAssignment(t *testing.T) {
	arriving := arrivingRecord{db: 1, keys: 2, bytes: 300, ageMs: 40}
	l := &topology{placement: &Placement{}}
	destination, owner := shardSummary{Shard: Shard{Number: 2}}, shardSummary{Shard: Shard{Number: firstShard}}
	destination.addNode(l, nodeRecord{leads: true}, []string{encodeRecord(&arriving)})
	owner.addNode(l, nodeRecord{leads: true}, []string{encodeRecord(&arriving)})

	if destination.arriving != arriving || len(destination.dbs) != 0 {
		t.Errorf("the destination has the databases %v, and receives %+v", destination.dbs, destination.arriving)
	}
	if len(owner.dbs) != 1 || owner.dbs[0].Keys != 2 {
		t.Errorf("the owner has the databases %v", owner.dbs)
	}
}
