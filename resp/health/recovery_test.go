package health

import (
	"strings"
	"testing"
)

func TestLossesAndConflictsAreReported(t *testing.T) {
	for _, c := range []struct {
		lines []string
		has   string // parts between |
	}{
		{[]string{up, up + "losses=recovery:1:1700000000000~empty-restart:1:1700000060000", up},
			"but the data was lost in an empty restart|At 2023-11-14 22:13:20 UTC, an operator recovered the cluster|" +
				"At 2023-11-14 22:14:20 UTC, no member had any data|-h fox2.example.org RAFT ACKNOWLEDGE"},
		{[]string{up + "losses=unsynced:2:0", up, up}, "lost with the power|shard 2 continued"},
		{[]string{up + "losses=of-a-later-version:1:0", up, up}, "may have been lost|the cluster lost data"},
		{[]string{up + "losses=recovery:1:0 recovery_rivals=fox2:6379~fox3:6379 serving_reads=no-leader", down, down},
			"choose one side|fox2:6379 and fox3:6379 continued|stop fox1.|--join fox2:6379|foxtail recover DIR"},
	} {
		text := said(t, Reader{}, c.lines...)
		for part := range strings.SplitSeq(c.has, "|") {
			if !strings.Contains(text, part) {
				t.Errorf("%q is not in: %s", part, text)
			}
		}
	}
}

// After a recovery, the first node that returns gets its vote only together with the second one.
func TestPromotionWaitsForALostMember(t *testing.T) {
	v := newView([]Node{
		{Name: "fox1", State: Up, Voter: true},
		{Name: "fox2", State: Up, Fields: map[string]string{"joins": "1"}},
		{Name: "fox3", State: Down},
	}, nil)
	if found := joining(&v); len(found) != 1 || !strings.Contains(found[0].Detail, "until fox3 is back") {
		t.Errorf("the findings are %+v, want one that names fox3 as the reason", found)
	}
}
