package sim

import (
	"bytes"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/node/acceptance/tier"
)

// TestLeaderPrioritiesCauseHandover is one short run. TestSeeds makes more with -priorities.
func TestLeaderPrioritiesCauseHandover(t *testing.T) {
	tier.Medium(t)
	var trace bytes.Buffer
	opt := Options{Seed: 1, Nodes: 3, Faulty: 4 * time.Second, Priorities: true, Trace: &trace}
	report(t, opt, Run(opt))
	if !bytes.Contains(trace.Bytes(), []byte("transferring leadership to a node with a higher leader-priority")) {
		t.Error("no leader has handed over for a priority")
	}
}
