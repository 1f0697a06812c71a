package remedies

import (
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
)

// lastRelease returns the program of the last release, whose nodes can share a cluster with those of this version.
func lastRelease(t *testing.T) string {
	t.Helper()
	return harness.BuildCommit(t, "0fcdb6377")
}
