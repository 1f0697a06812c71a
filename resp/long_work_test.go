package resp

import (
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestLongWorkAppearsInTheLogTheStatusAndInfo(t *testing.T) {
	n := newServingNode(t)
	var log strings.Builder
	n.srv.log = slog.New(slog.NewTextHandler(&log, nil))
	work := []Work{{What: "loading a snapshot", Unit: "bytes", Done: 100, Total: 400}}
	l := &n.srv.longWork
	l.init(l.env, func() []Work { return slices.Clone(work) }, l.replicas, l.topology)
	c := n.dialConfirmed()

	n.srv.SetLoading(true)
	n.advance(2100 * time.Millisecond)
	const fields = "loading_total_bytes:400\r\nloading_rdb_used_mem:0\r\nloading_loaded_bytes:100\r\n" +
		"loading_loaded_perc:25.00\r\nloading_eta_seconds:6\r\n"
	if info := c.do("INFO", "persistence"); !strings.Contains(info, fields) {
		t.Errorf("INFO of a loading node:\n%s", info)
	}

	n.srv.SetLoading(false)
	for _, left := range []int64{50, 30, 60} {
		work = []Work{{What: "replaying the log", Unit: "entries", Left: left}}
		n.advance(500 * time.Millisecond)
	}
	const replay = "done=20,total=80,unit=entries,seconds=1,what=replaying the log"
	if got := valueOf(n.srv.NodeStatus(), "work_0"); got != replay {
		t.Errorf("the status has %q, want %q", got, replay)
	}

	work = nil
	n.advance(time.Minute)
	if got := valueOf(n.srv.NodeStatus(), "work_0"); got != "" || strings.Contains(c.do("INFO"), "loading_") {
		t.Errorf("after the work, the status has %q, or INFO has loading fields", got)
	}
	for text, want := range map[string]int{
		`"still loading a snapshot" percent=25 bytes=100 of=400 elapsed=2s`: 1,
		`"no longer loading a snapshot" elapsed=2s`:                         1,
		"replaying": 0,
	} {
		if got := strings.Count(log.String(), text); got != want {
			t.Errorf("the log has %s %d times, want %d:\n%s", text, got, want, &log)
		}
	}
}
