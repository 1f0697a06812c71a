package acceptance

import (
	"flag"
	"os"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/node/acceptance/harness"
)

var long = flag.Bool("long", false, "as many rounds as a release takes")

func TestMain(m *testing.M) {
	flag.Parse()
	os.Exit(harness.Main(m))
}

// rounds returns how often a fault is repeated: without a flag, with -thorough, and with -long.
func rounds(few, more, all int) int {
	switch {
	case *long:
		return all
	case *harness.Thorough:
		return more
	}
	return few
}

// isThorough reports whether -thorough or -long is set.
func isThorough() bool { return *harness.Thorough || *long }

// hasRaceDetector reports whether the nodes are built with the race detector, which makes them several times slower.
func hasRaceDetector() bool { return os.Getenv("TEST_RACE") == "1" }

var do, within = harness.Do, harness.Within
