package node

import (
	"testing"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/config"
)

func TestRoomForTwoStates(t *testing.T) {
	var b engine.BatchWriter
	b.Command(0, [][]byte{[]byte("SETRANGE"), []byte("k"), []byte("40000000"), []byte("v")})
	e := engine.New(engine.Options{})
	if err := e.Apply(engine.Entry{Index: 1, Data: b.Bytes()}, engine.NoClients); err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		maxmemory string
		snapshot  int64
		want      bool
	}{
		{"0", 1 << 40, true},
		{"100mb", 40e6, true},
		{"100mb", 90e6, false},
		{"42mb", 40e6, false},
		{"42mb", 9e6, false}, // the same data may have a compact encoding
	} {
		cfg, err := config.Load([]string{"--maxmemory", test.maxmemory}, nil)
		if err != nil {
			t.Fatal(err)
		}
		if m := (&machine{core: &Core{cfg: cfg}, engine: e}); m.HasRoomFor(test.snapshot) != test.want {
			t.Errorf("wrong result for %+v", test)
		}
	}
}
