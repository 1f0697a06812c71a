package node

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/engine"
)

func entryOf(index uint64, lines ...string) *cluster.Entry {
	var b engine.BatchWriter
	for _, line := range lines {
		b.Command(0, bytes.Fields([]byte(line)))
	}
	return &cluster.Entry{Index: index, UnixMs: int64(index) * 1000, Data: b.Bytes()}
}

// manualWatchdog returns a watchdog without its goroutine, and a function that returns and clears its log output.
func manualWatchdog(t *testing.T, dir string) (w *watchdog, logged func() string) {
	var out bytes.Buffer
	log := slog.New(slog.NewTextHandler(&out, nil))
	w = &watchdog{log: log, dir: dir, marker: newEntryMarker(dir, log), wake: make(chan struct{}, 1)}
	w.previousCrashIndex = w.marker.read()
	w.threshold.Store(int64(5 * time.Second))
	t.Cleanup(w.marker.close)
	return w, func() string {
		defer out.Reset()
		return out.String()
	}
}

func wantSubstrings(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("%q is not in: %s", part, text)
		}
	}
	if strings.Contains(text, "hidden") {
		t.Errorf("a value is in: %s", text)
	}
}

func TestWatchdogReportsAtGrowingIntervals(t *testing.T) {
	dir := t.TempDir()
	w, logged := manualWatchdog(t, dir)
	w.begin(entryOf(7, "SET hidden hidden", "ONCE hidden 1 EVAL hidden 0", "SET a hidden", "hidden"))
	var seen sighting
	at := func(second int) time.Time { return time.Unix(int64(second), 0) }
	for second := range 50 {
		w.inspect(&seen, at(second))
		text := logged()
		if due := second == 5 || second == 10 || second == 20 || second == 40; due != (text != "") {
			t.Fatalf("after %d s: %q", second, text)
		} else if due {
			wantSubstrings(t, text, "index=7", "SET (2), EVAL, (unknown command)", "foxtail recover "+dir+" --before 7")
		}
	}
	w.suspended("eval", true)
	w.inspect(&seen, at(80))
	if strings.Contains(logged(), "recover") {
		t.Error("an entry that only waits for a leader is no reason to drop writes")
	}
	w.end()
	w.inspect(&seen, at(81))
	wantSubstrings(t, logged(), "has ended", "index=7")
	if !w.inspect(&seen, at(82)) {
		t.Error("the watchdog of an idle node keeps its timer")
	}
}

func TestNextProcessNamesTheFatalEntry(t *testing.T) {
	e := entryOf(7, "SETRANGE hidden 500000000 hidden")
	for name, c := range map[string]struct {
		run     func(w *watchdog)
		isNamed bool
	}{
		"killed in a slow entry": {func(w *watchdog) {
			w.begin(e)
			w.inspect(&sighting{index: 7, since: time.Unix(0, 0)}, time.Unix(1, 0))
		}, true},
		"killed at once in a replay": {func(w *watchdog) { w.logEnd = 9; w.begin(e) }, true},
		"killed after the entry":     {func(w *watchdog) { w.logEnd = 9; w.begin(e); w.end() }, false},
	} {
		dir := t.TempDir()
		killed, _ := manualWatchdog(t, dir)
		c.run(killed)
		next, logged := manualWatchdog(t, dir)
		next.begin(e)
		text := logged()
		if c.isNamed {
			wantSubstrings(t, text, "previous process", "index=7", "SETRANGE", "--before 7")
		} else if text != "" {
			t.Errorf("%s: %s", name, text)
		}
	}
}

func TestPanicNamesItsEntry(t *testing.T) {
	w, logged := manualWatchdog(t, t.TempDir())
	m := &machine{core: &Core{foreignSink: engine.NoClients}, engine: newShardEngine(1, engine.Level),
		opening: true, watchdog: w}
	m.shouldSuspend = func() bool { panic("a bug") }
	defer func() {
		if r := recover(); r != "a bug" {
			t.Errorf("the loop got the panic %v", r)
		}
		wantSubstrings(t, logged(), "panic", "index=7", "commands=SET", "--before 7")
	}()
	t.Error("no panic:", m.Apply([]cluster.Entry{*entryOf(7, "SET hidden hidden")}))
}

// Apply reads the clock only at the start and the end of a time slice, however many commands the slice has. Each
// reading advances this test's clock by a second.
func TestApplyReadsClockTwicePerSlice(t *testing.T) {
	now := time.Duration(0)
	read := func() time.Duration { now += time.Second; return now }
	core := &Core{foreignSink: engine.NoClients, clock: loopClock{read: read}}
	m := &machine{core: core, engine: newShardEngine(1, engine.Level), opening: true}
	for i := range uint64(3) {
		now += time.Hour
		if err := m.Apply([]cluster.Entry{*entryOf(2*i+1, "INCR a", "INCR b"), *entryOf(2*i+2, "INCR a")}); err != nil {
			t.Fatal(err)
		}
	}
	m.stopCoroutine()
	if m.ApplyTime() != 3*time.Second {
		t.Errorf("three slices of one second took %v", m.ApplyTime())
	}
}
