// Package tier has shorthands for [testmain.IsLong], for the tests below engine/. The same functions are in
// cluster/internal/tier, because the two trees cannot share an internal package.
package tier

import (
	"os"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/node/acceptance/testmain"
)

// Slow skips a test in the default tier.
func Slow(t testing.TB) {
	t.Helper()
	if !testmain.IsLong() {
		t.Skip("slow tier: set TEST_LONG=1")
	}
}

// IsSoak reports whether TEST_LONG=soak asks for the slow tier at sizes for which CI has no time.
func IsSoak() bool { return os.Getenv("TEST_LONG") == "soak" }

// Size returns the parameter of a test for the default tier, for the slow tier, or for a soak run.
func Size[T any](quick, slow, soak T) T {
	switch {
	case IsSoak():
		return soak
	case testmain.IsLong():
		return slow
	}
	return quick
}
