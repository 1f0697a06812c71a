package node

import (
	"testing"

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
