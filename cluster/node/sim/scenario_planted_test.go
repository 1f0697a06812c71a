package sim

import (
	"os"
	"regexp"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/node/acceptance/child"
	"github.com/laurocaetano/foxtail/cluster/node/sim/planted"
)

// catchStalls is the part of TestPlanted that makes each mistake against liveness, and plays its scenario.
func catchStalls(t *testing.T, bin string) {
	for _, m := range planted.Stalls {
		t.Run("stall-"+m.Name, func(t *testing.T) {
			t.Parallel()
			cmd := child.Command(bin, "-test.run", m.Scenario)
			cmd.Env = append(os.Environ(), "PLANT_MISTAKE="+m.Name)
			out, err := cmd.CombinedOutput()
			caught := regexp.MustCompile("scenario failed: .*" + m.Caught + ".*").Find(out)
			if err == nil || caught == nil {
				t.Fatalf("not caught, or not by %q: %v\n%s", m.Caught, err, out)
			}
			t.Logf("%s", caught)
		})
	}
}
