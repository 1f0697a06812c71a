package node

import (
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/engine"
)

func TestMemoryLimitDecidesWhetherASecondStateFits(t *testing.T) {
	var b engine.BatchWriter
	b.Command(0, [][]byte{[]byte("SETRANGE"), []byte("k"), []byte("40000000"), []byte("v")})
	e := engine.New(engine.Options{})
	if err := e.Apply(engine.Entry{Index: 1, Data: b.Bytes()}, engine.NoClients); err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		appendonly, maxmemory string
		container, snapshot   int64
		want                  bool
	}{
		{"no", "0", 0, 1 << 40, true},
		{"yes", "0", 0, 40e6, false},
		{"yes", "100mb", 0, 40e6, true},
		{"no", "100mb", 0, 90e6, false},
		{"no", "42mb", 0, 40e6, false},
		{"no", "42mb", 0, 9e6, false},       // A small snapshot may hold the same 40 MB in a compact encoding.
		{"yes", "0", 253 << 20, 40e6, true}, // The container limits the data to 100 MiB.
		{"no", "0", 253 << 20, 90e6, false},
	} {
		l := newSingleNodeInContainer(t, test.container, "--appendonly", test.appendonly, "--maxmemory", test.maxmemory)
		l.until("the server knows its container", 2*time.Second, func() bool {
			return test.container == 0 || l.server.MemoryLimit().Bytes > 0
		})
		if m := (&machine{core: l.Core, engine: e}); m.HasRoomFor(test.snapshot) != test.want {
			t.Errorf("wrong result for %+v", test)
		}
	}
}

func TestBacklogShrinksWithTheMemoryLimit(t *testing.T) {
	for maxmemory, limit := range map[string]int{"0": 64 << 20, "320mb": 8 << 20, "100gb": 64 << 20} {
		m := &machine{core: newSingleNodeInContainer(t, 0, "--maxmemory", maxmemory).Core}
		m.queuedBytes = limit
		if m.isBacklogFull() {
			t.Errorf("maxmemory %s: the backlog is full at %d bytes", maxmemory, m.queuedBytes)
		}
		m.queuedBytes++
		if !m.isBacklogFull() {
			t.Errorf("maxmemory %s: the backlog is not full at %d bytes", maxmemory, m.queuedBytes)
		}
		m.hasUndecidedWork = true
		if m.isBacklogFull() {
			t.Errorf("maxmemory %s: the verdict on a long script cannot arrive", maxmemory)
		}
	}
}
