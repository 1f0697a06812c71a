package acceptance

import (
	"os"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/node/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/node/acceptance/testmain"
	"github.com/laurocaetano/foxtail/cluster/node/acceptance/tier"
)

func TestMain(m *testing.M) { os.Exit(harness.Main(m)) }

// rounds returns how often a fault is repeated: in the default tier, in the slow tier, and in a soak run.
func rounds(few, more, all int) int { return tier.Size(few, more, all) }

// hasRaceDetector reports whether the nodes are built with the race detector, which makes them several times slower.
func hasRaceDetector() bool { return os.Getenv("TEST_RACE") == "1" }

// judgesTime reports whether limits on wall-clock time apply. The default tier must pass on a busy machine, and the
// limits describe the binary without the race detector. A test that calls judgesTime needs the mark ci:quiet.
func judgesTime() bool { return testmain.IsLong() && !hasRaceDetector() }

var do, within = harness.Do, harness.Within
