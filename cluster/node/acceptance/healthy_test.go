package acceptance

import (
	"testing"

	"github.com/laurocaetano/foxtail/cluster/node/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/node/acceptance/tier"
)

// Tests that hurt no node take turns on one cluster. Each finds it empty.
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
