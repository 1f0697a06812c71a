package node

import (
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/wire"
)

// An engine from a backup or an import is built without the node's options.
func TestAdoptedEngineServesNoOverdueKey(t *testing.T) {
	const writtenMs = 1_000_000
	e := engine.New(engine.DefaultOptions())
	var b engine.BatchWriter
	b.Command(0, [][]byte{[]byte("SET"), []byte("k"), []byte("secret"), []byte("PX"), []byte("1000")})
	entry := engine.Entry{Index: 1, Term: 1, UnixMs: writtenMs, Data: b.Bytes()}
	if err := e.Apply(entry, engine.NoClients); err != nil {
		t.Fatal(err)
	}

	m := &machine{opening: true}
	m.engineOptions.Overdue = &engine.Overdue{UpToMs: writtenMs + 2000, Fault: "OVERDUE"}
	m.replaceEngine(e)

	reply := wire.NewWriter(nil, 2)
	get := [][]byte{[]byte("GET"), []byte("k")}
	m.engine.View(0, engine.Lookup(get[0]), get, writtenMs, &reply, 0)
	if got := string(reply.Pending()); !strings.Contains(got, "OVERDUE") {
		t.Errorf("GET returns %q", got)
	}
}
