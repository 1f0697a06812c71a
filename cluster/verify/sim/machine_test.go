package sim

import (
	"testing"

	"github.com/laurocaetano/foxtail/engine"
)

func TestStatesOfEqualLengthHaveDifferentHashes(t *testing.T) {
	hashAfterSet := func(value string) uint64 {
		m := &machine{engine: engine.New(engine.Options{})}
		var b engine.BatchWriter
		b.Command(0, [][]byte{[]byte("SET"), []byte("key"), []byte(value)})
		b.SetLevel(engine.Level)
		if err := m.engine.Apply(engine.Entry{Index: 1, Term: 1, UnixMs: 1, Data: b.Bytes()}, foreign{}); err != nil {
			t.Fatal(err)
		}
		return m.hash()
	}
	if a, again, b := hashAfterSet("a"), hashAfterSet("a"), hashAfterSet("b"); a != again || a == b {
		t.Errorf("the hashes are %x and %x with the value a, and %x with b", a, again, b)
	}
}
