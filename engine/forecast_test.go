package engine_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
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
		{"SET k v EX 1; DEL a b", false, false},
		{"SET k v GET", true, false},
		{"SETBIT k 4000000000 1", true, false},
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

// A command for which Forecast predicts no wait must never ask for a verdict (the decision to keep or kill long work).
// With a budget of 1 and large values, any command that charges for its work would ask.
func TestForecastOfUnpricedCommands(t *testing.T) {
	tier.Medium(t)
	var pairs strings.Builder
	for i := range 1100 {
		fmt.Fprint(&pairs, " ", i, " ", i)
	}
	large, many := " "+strings.Repeat("1", 300<<10), pairs.String()
	batch := func(command string) []byte {
		var b engine.BatchWriter
		b.Command(0, bytes.Fields([]byte(command)))
		return b.Bytes()
	}
	fills := [][]byte{batch("SET k" + large), batch("RPUSH k" + large + many + large), batch("SADD k" + many),
		batch("HSET k" + many + " 1" + large), batch("ZADD k" + many), batch("XADD k *" + many)}
	e, asked := engine.New(engine.Options{}), false
	e.OnLong(1, func(engine.LongScript, bool) engine.Verdict { asked = true; return engine.Keep })
	waits := func(data []byte) bool {
		asked = false
		if err := e.Apply(engine.Entry{Index: e.Applied() + 1, Data: data}, engine.NoClients); err != nil {
			t.Fatal(err)
		}
		return asked
	}
	waits(fills[0])
	if !waits(batch("SET k v GET")) {
		t.Fatal("the test does not notice a price")
	}
	for _, cmd := range engine.Commands() {
		for _, args := range []string{"", " 1", " 2000", " 1 2000", " 1 GET", " 1 IFNE 1", " MAXLEN 0 * f v"} {
			data := batch(cmd.Name + " k" + args)
			if mayWait, _ := e.Forecast(data); mayWait || !cmd.ArityOK(2+len(strings.Fields(args))) {
				continue
			}
			for _, fill := range fills {
				if waits(batch("DEL k")) || waits(fill) || waits(data) {
					t.Errorf("%s k%s waits for a verdict, against its forecast", cmd.Name, args)
				}
			}
		}
	}
}
