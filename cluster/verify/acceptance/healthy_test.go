package acceptance

import (
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// The subtests inject no faults, so they share one cluster. Run deletes all keys before each subtest.
//
//ci:quiet
func TestHealthyCluster(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	c := harness.Start(t, 3)
	c.Run(t, "BlockedClientsOnAllNodes", testBlockedClientsOnAllNodes)
	c.Run(t, "ScriptsPublishAcrossNodes", testScriptsPublishAcrossNodes)
	c.Run(t, "SlowSubscriberIsCutOff", testSlowSubscriberIsCutOff)
}
