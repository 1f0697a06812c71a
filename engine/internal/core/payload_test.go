package core

import (
	"fmt"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/engine/keyspace"
	"github.com/laurocaetano/foxtail/engine/value"
)

func TestChunkedPayloadMatchesDump(t *testing.T) {
	n := newNode(t)
	long := strings.Repeat("long", 100_000)
	lines := []string{"SET short 1", "SET long " + long, `JSON.SET json $ {"a":[1,2]}`, "RPUSH list " + long,
		"HSETEX timed EX 100000 FIELDS 1 f v"}
	for i := range 300 {
		v := fmt.Sprint(i, long[:1000])
		lines = append(lines, "RPUSH list "+v, "SADD set "+v, "HSET hash "+v+" 1", "ZADD zset 1 "+v,
			"XADD stream * f "+v, fmt.Sprintf("VADD vectors VALUES 2 %d 1 e%[1]d", i))
	}
	for _, line := range lines {
		if reply := n.do(args(line)); reply[0] == '-' {
			t.Fatalf("%.40s: %s", line, reply)
		}
	}
	frozen, keys := n.e.Snapshot(), 0
	defer frozen.Release()
	frozen.EachKey(func(_ int, rec keyspace.Record) bool {
		var payload []byte
		value.EachPayloadPiece(rec, func(piece []byte) { payload = append(payload, piece...) })
		if fmt.Sprintf("$%d\r\n%s\r\n", len(payload), payload) != n.do(args("DUMP "+string(rec.Key()))) {
			t.Errorf("the pieces of %s differ from DUMP", rec.Key())
		}
		keys++
		return true
	})
	if keys != 10 {
		t.Errorf("%d keys, want 10", keys)
	}
}
