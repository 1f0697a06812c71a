package health

import (
	"strings"
	"testing"
	"time"
)

func TestWatcherReportsAFaultOfConnectionsOnlyIfItLasts(t *testing.T) {
	const old, young, cut = up + "uptime_in_seconds=60 ", up + "uptime_in_seconds=1 ", "unreached=fox3.example.org:6379"
	var w Watcher
	for _, c := range []struct {
		second       int64
		member, want string
	}{
		{0, old + cut, "cut-off"}, // The first status has no predecessor.
		{1, old, ""},
		{2, old + cut, ""},
		{4, old + cut, "cut-off"},
		{5, young + cut, ""},
		{6, down, "node-down"},
		{7, young + cut, ""},
		{16, young + cut, ""},
		{19, young + cut, "cut-off"}, // The node restarts again and again.
	} {
		nodes, err := Read(reply(strings.Join([]string{old, c.member, old}, "\n")))
		if err != nil {
			t.Fatal(err)
		}
		got := ""
		for _, f := range w.Judge(nodes, time.Unix(c.second, 0)).Troubles {
			got += string(f.Kind)
		}
		if got != c.want {
			t.Errorf("in second %d, the findings are %q, want %q", c.second, got, c.want)
		}
	}
}

func TestWatcherIsNotWellWhileItDoubtsALostQuorum(t *testing.T) {
	var w Watcher
	for second, want := range []Level{Well, Warning} {
		others := []string{up, down}[second]
		nodes, err := Read(reply(strings.Join([]string{up, others, others}, "\n")))
		if err != nil {
			t.Fatal(err)
		}
		if r := w.Judge(nodes, time.Unix(int64(second), 0)); r.Level != want || len(r.Troubles) > 0 {
			t.Errorf("in second %d, the report is %+v, want the level %v without findings", second, r, want)
		}
	}
}
