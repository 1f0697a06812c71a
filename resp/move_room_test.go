package resp

import (
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/engine"
)

// Each of two shards has six keys of 10 KiB.
func TestMovesCheckForRoomUnderEviction(t *testing.T) {
	const (
		refusal      = `^ERR shard 1 would get \d+ bytes of keys without a TTL`
		queueRefusal = `^ERR shard 1 would get \d+ bytes of keys that cannot be evicted`
		warning      = `^database 2 from shard 2 to 1 warning: shard 1 will evict about 2\d{4} bytes`
	)
	for name, test := range map[string]struct {
		isVolatile       bool
		withTTL, limitKB int
		drain, move      string
		rule             string // of the database that moves
	}{
		"no TTLs":      {true, 0, 100, refusal, refusal, ""},
		"too few TTLs": {true, 1, 90, refusal, refusal, ""},
		"enough TTLs":  {true, 2, 100, warning, "^OK$", ""},
		"all keys":     {false, 0, 100, warning, "^OK$", ""},
		"room":         {true, 0, 160, "^database 2 from shard 2 to 1$", "^OK$", ""},
		"cache":        {true, 0, 100, warning, "^OK$", "0 allkeys-lru"},
		"queue":        {false, 0, 50, queueRefusal, queueRefusal, "0 noeviction"},
	} {
		t.Run(name, func(t *testing.T) {
			l := newShardedNodes(t, 2)
			l.settle(time.Second)
			for i, node := range l.nodes {
				c := node.dial()
				c.do("SELECT", strconv.Itoa(i+1))
				for key := range 6 {
					c.expect("+OK\r\n", "SET", strconv.Itoa(key), strings.Repeat("x", 10<<10))
				}
				for key := range test.withTTL {
					c.expect(":1\r\n", "EXPIRE", strconv.Itoa(key), "1000")
				}
			}

			home := l.nodes[0]
			home.dial().do("CONFIG", "SET", "db2-maxmemory", test.rule)
			l.settle(time.Second)
			shards := home.srv.topology.shards.(*stubShards)
			for db := range home.rep.placement.Of {
				shards.setPlacement(db, 1)
			}
			shards.setPlacement(2, 2)
			home.srv.lim.maxMemory = test.limitKB << 10
			home.srv.lim.eviction.By = engine.EvictLRU
			home.srv.lim.eviction.Volatile = test.isVolatile

			c := home.dial()
			expect := func(command, want string) {
				now := c.do(strings.Fields(command)...)
				l.deliver()
				if got := replyAsWords(now + c.takeOutput()); !regexp.MustCompile(want).MatchString(got) {
					t.Errorf("%s: got %q, want %s", command, got, want)
				}
			}
			expect("FOXTAIL DRAIN SHARD 2 DRYRUN", test.drain)
			expect("FOXTAIL MOVE DB 2 TO 1 DRYRUN", test.drain)
			expect("FOXTAIL MOVE DB 2 TO 9 DRYRUN", "no shard 9")
			expect("FOXTAIL MOVE DB 2 TO 1 DRY", "syntax error")
			expect("FOXTAIL MOVE DB 2 TO 1", test.move)
		})
	}
}
