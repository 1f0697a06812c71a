package engine_test

import (
	"bytes"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/engine"
)

func TestForecast(t *testing.T) {
	for _, test := range []struct {
		batch             string
		mayWait, unproven bool
	}{
		{"SET k v; INCR n; ONCE session 1 HSET h f v", false, false},
		{"multi SET k v; NOSUCHCOMMAND", false, false},
		{"SET k v; SORT l STORE m", true, false},
		{"SADD s" + strings.Repeat(" m", 100), true, false},
		{"FUNCTION LOAD code", true, false},
		{"multi FT.SEARCH i fox", true, false},
		{"SET k v; soon; EVAL script 0", true, false},
		{"soon; EVAL script 0; FCALL f 0", true, true},
		{"SET k v; multi EVALSHA sha 0", true, true},
		{"ONCE session 1 EVAL script 0", true, true},
	} {
		var b engine.BatchWriter
		b.LimitMemory(engine.MemoryLimit{Bytes: 1 << 30})
		b.AsUser("alice")
		for op := range strings.SplitSeq(test.batch, ";") {
			switch args := bytes.Fields([]byte(op)); string(args[0]) {
			case "soon":
				b.EndsSoon()
			case "multi":
				b.Exec(0, []engine.Watch{{Key: []byte("k"), Index: 300}}, []engine.Queued{{Args: args[1:]}})
			default:
				b.Command(0, args)
			}
		}
		e := engine.New(engine.Options{})
		if mayWait, unproven := e.Forecast(b.Bytes()); mayWait != test.mayWait || unproven != test.unproven {
			t.Errorf("%.50s: got %v and %v", test.batch, mayWait, unproven)
		}
		if n := testing.AllocsPerRun(10, func() { e.Forecast(b.Bytes()) }); n > 0 {
			t.Errorf("%.50s: %v allocations", test.batch, n)
		}
		for size := range b.Size() {
			e.Forecast(b.Bytes()[:size]) // a damaged batch must reach Apply, which reports it
		}
	}
}
