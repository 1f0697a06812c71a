package sim

import (
	"os"
	"regexp"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/node/acceptance/child"
	"github.com/laurocaetano/foxtail/cluster/node/sim/planted"
)

// scenarioOf names the scenario that catches each mistake that seeds do not reach, as a pattern for go test -run.
var scenarioOf = map[string]string{
	"stall-slow-member-sets-the-rate":     "TestSlowMemberCostsAtMostHalf/learner",
	"stall-leader-keeps-slow-link":        "TestWriteRate/always-leader-slow-link",
	"stall-leader-keeps-full-disk":        "TestWriteRate/always-leader-full-disk",
	"stall-busy-leader-counts-as-slow":    "TestBusyLeaderKeeps",
	"stall-lagging-node-leads":            "TestKeysExpireBeside",
	"stall-late-read-waits-for-timer":     "TestFirstReadOfAConnection",
	"stall-long-copy-is-cut-off":          "TestFastCopyIsPaced",
	"stall-missed-voter-counts-as-broken": "TestStalledLeaderThatMisses",
	"stall-leader-misses-a-member":        "TestMoveEndsWhile",
	"stall-snapshot-waits-for-entry":      "TestLeaderDiesInScript/memory",
	"stall-full-disk-refuses-verdict":     "TestScriptThatFillsTheDisk",
	"stall-state-released-despite-room":   "TestSurvivorOfAnUnfinished",
	"stall-session-stays-at-slow-node":    "TestForwardedSessionFollows",
	"stall-session-stays-at-full-node":    "TestForwardedSessionLeaves",
	"stall-read-sees-held-expiry":         "TestTimersHideExpired",
	"stall-cache-keeps-held-expiry":       "TestTimersInvalidate",
	"stall-short-timeout-is-held":         "TestTimersAreLate",
	"stall-expiry-held-in-upgrade":        "TestTimersAreNotHeld",
	"postponed-write-is-overtaken":        "TestPostponedWrites",
	"postponed-script-is-not-undone":      "TestPostponedWrites",
	"permission-ignores-broken-links":     "TestNoStopWithout",
	"members-removal-confirmed-early":     "TestLeavingVoterCompletes",
	"members-leaving-voter-gets-no-vote":  "TestLeavingVoterCompletes",
	"members-status-forgets-the-replaced": "TestStatusDuringAReplacement",
}

// catchInScenario is the part of TestPlanted that plays the scenario of such a mistake.
func catchInScenario(t *testing.T, bin string, m planted.Mistake) {
	t.Parallel()
	cmd := child.Command(bin, "-test.run", scenarioOf[m.Name])
	cmd.Env = append(os.Environ(), "PLANT_MISTAKE="+m.Name)
	out, err := cmd.CombinedOutput()
	caught := regexp.MustCompile("scenario failed: .*" + m.Caught + ".*").Find(out)
	if err == nil || caught == nil {
		t.Fatalf("not caught, or not by %q: %v\n%s", m.Caught, err, out)
	}
	t.Logf("%s", caught)
}
