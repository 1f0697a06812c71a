package node

import (
	"testing"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/engine"
)

func TestOnlyCommandsAreClientWrites(t *testing.T) {
	var b engine.BatchWriter
	b.Command(0, [][]byte{[]byte("SET"), []byte("key"), []byte("value")})
	m := &machine{engine: engine.New(engine.Options{})}
	if !hasClientWrite(b.Bytes()) || hasClientWrite(m.timers().SweepEntry(100)) || hasClientWrite(engine.LevelBatch(2)) {
		t.Error("want SET to count as a client's write, but neither a sweep nor a new feature level")
	}
}

func TestReportOfDroppedWrites(t *testing.T) {
	var d droppedWrites
	d.add([]cluster.Entry{*entryOf(7, "MSET a hidden b hidden c hidden d hidden e hidden", "GET")})
	for i := range uint64(60) {
		d.add([]cluster.Entry{*entryOf(8+i, "HSET h hidden hidden")})
	}
	wantSubstrings(t, d.String(),
		"62 commands from 1970-01-01 00:00:07 UTC to 1970-01-01 00:01:07 UTC: MSET, GET, HSET (60)",
		`entry 7  1970-01-01 00:00:07 UTC  db 0  MSET "a" "b" "c" "d" and 1 more keys`, "and 12 more")
}

func TestSummaryOfEntryNamesUsersOtherThanDefault(t *testing.T) {
	var b engine.BatchWriter
	for _, user := range []string{"shop", "default", "blog", "shop"} {
		b.Admit(&engine.Permit{Identity: engine.Identity{User: user}})
		b.Command(0, [][]byte{[]byte("EVAL"), []byte("hidden"), []byte("0")})
	}
	if got, want := commandsIn(b.Bytes()), "EVAL by shop (2), EVAL, EVAL by blog"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
