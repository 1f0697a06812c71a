package acceptance

import (
	"os"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/testmain"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

func TestMain(m *testing.M) { os.Exit(harness.Main(m)) }

// rounds returns how often to repeat a fault: few in the default tier, more in the slow tier, and all in a soak run.
func rounds(few, more, all int) int { return tier.Size(few, more, all) }

// judgesTime reports whether tests enforce limits on wall-clock time. They do not in the default tier, which must pass
// on a busy machine. A test that calls judgesTime needs the mark ci:quiet, and cannot have the mark ci:race.
func judgesTime() bool { return testmain.IsLong() }

var do, within = harness.Do, harness.Within
