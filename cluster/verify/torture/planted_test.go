package torture_test

import (
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/cluster/verify/sim/planted"
)

// visible lists the planted mistakes (deliberate bugs) that clients can observe, each with a pattern for the failure
// that a torture run must print. The simulator finds the other mistakes.
var visible = []struct {
	mistake string
	says    string
	args    string
}{
	{"follower-read", `L[12]: |L9: a read lacks`, ""},
	{"leader-read", `L[12]: `, "--faults wake-alone"},
	{"ack-before-sync", `L[1234]: |lost|corrupted|waiting for`, "--mode always --faults kill-all,kill-majority,kill-leader"},
	{"unknown-as-failed", `L[1234]: `, "--faults kill-leader,cut-leader,pause-leader"},
	{"restore-ignored", `L[1234]: |T4: |waiting for`, "--mode always --faults wipe,damage,remove,cut-follower,snapshot"},
	{"restore-ignored", `L[1234]: |T4: |waiting for`, "--mode memory --faults kill-follower,rolling-restart"},
	{"serves-without-vote", `waiting for`, "--mode memory --faults rolling-restart"},
	{"recording-forgotten", `L7: |T4: `, "--mode always --faults kill-all,snapshot,rolling-restart"},
	{"token-by-clock", `L8: `, "--faults kill-leader,pause-leader"},
	{"once-runs-again", `L1: `, "--faults kill-leader,pause-leader"},
	{"overdue-pop-is-forgotten", `L12: `, "--faults kill-leader,kill-follower"},
	{"stall-leader-keeps-slow-link", `T7: `, "--faults slow-node"},
	{"moved-unknown", `waiting for`, "--faults move"},
	{"audit-ready-while-behind", `A1: `, "--mode always --faults far-behind,disk-stalled"},
	{"audit-readyz-always", `A1: `, "--faults cut-leader,cut-follower"},
	{"audit-verdict-ignores-followers", `A2: `, "--faults cut-follower"},
	{"audit-useless-first-step", `A3: `, "--mode always --faults kill-majority"},
	{"handover-is-unreported", `T8: `, "--mode always --shards 2 --faults move-database"},
	{"disaster-audit-revives-old-cluster", `A4: `, "--mode always --faults old-member"},
}

// quicklyVisible lists the mistakes that the slow tier looks for, each with the duration of its run. A failed audit
// ends a run early. The other mistakes depend on timing or take a minute each, so only a soak run looks for them.
var quicklyVisible = map[string]string{
	"follower-read": "15s", "audit-readyz-always": "60s", "audit-verdict-ignores-followers": "60s",
	"audit-useless-first-step": "60s", "handover-is-unreported": "1s",
}

// The nodes are built with deliberate bugs. foxtail torture must detect each bug, with the check that is meant for it.
//
//ci:all
func TestTortureDetectsPlantedMistakes(t *testing.T) {
	tier.Slow(t)
	bin := planted.Build(t, ".", "build")
	for _, p := range visible {
		// With these seeds and appendfsync always, the run makes kill -9 discard the nodes' unsynced writes.
		seeds, duration := []uint64{1, 4, 5}, "60s"
		if !tier.IsSoak() {
			seeds, duration = seeds[:1], quicklyVisible[p.mistake]
		}
		if duration == "" {
			continue
		}
		for _, seed := range seeds {
			t.Run(p.mistake+"/"+strconv.FormatUint(seed, 10), func(t *testing.T) {
				t.Setenv("PLANT_MISTAKE", p.mistake)
				args := []string{"--seed", strconv.FormatUint(seed, 10), "--time", duration}
				out, err := torture(t, bin, append(args, strings.Fields(p.args)...)...)
				if err == nil || !regexp.MustCompile(p.says).MatchString(out) {
					t.Errorf("not caught, or not by %s: %v\n%s", p.says, err, out)
				}
			})
		}
	}
}
