// Package tier selects tests and their sizes by the tier that the variable TEST_LONG names. See also [testmain.IsLong].
package tier

import (
	"os"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/testmain"
)

// Medium skips a test in the default tier only. The function is for tests that exceed the time budget of that tier,
// but are cheap enough for the race detector and for an emulated processor.
func Medium(t testing.TB) {
	t.Helper()
	if IsDefault() {
		t.Skip("medium tier: set TEST_LONG=medium")
	}
}

// IsDefault reports whether the default tier is selected.
func IsDefault() bool { return !testmain.IsLong() && os.Getenv("TEST_LONG") != "medium" }

// Sample selects a test parameter: the first argument in the default test tier, and the second in all other tiers.
func Sample[T any](sample, full T) T {
	if IsDefault() {
		return sample
	}
	return full
}

// Slow skips a test in the default and medium tiers.
func Slow(t testing.TB) {
	t.Helper()
	if !testmain.IsLong() {
		t.Skip("slow tier: set TEST_LONG=1")
	}
}

// IsSoak reports whether TEST_LONG=soak asks for the slow tier at sizes for which CI has no time.
func IsSoak() bool { return os.Getenv("TEST_LONG") == "soak" }

// Size returns the parameter of a test for the default and medium tiers, for the slow tier, or for a soak run.
func Size[T any](quick, slow, soak T) T {
	switch {
	case IsSoak():
		return soak
	case testmain.IsLong():
		return slow
	}
	return quick
}
