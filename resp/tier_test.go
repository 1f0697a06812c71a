package resp

import (
	"os"

	"github.com/laurocaetano/foxtail/cluster/node/acceptance/testmain"
)

// tierSize returns the size of a test for the default tier, for the slow tier, or for a soak run.
func tierSize(quick, slow, soak int) int {
	switch {
	case os.Getenv("TEST_LONG") == "soak":
		return soak
	case testmain.IsLong():
		return slow
	}
	return quick
}
