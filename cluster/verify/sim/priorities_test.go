package sim

import (
	"bytes"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// This test makes one short run with leader priorities. Run TestSeeds with -priorities for more.
func TestLeaderPrioritiesCauseHandover(t *testing.T) {
	tier.Medium(t)
	var trace bytes.Buffer
	opt := Options{Seed: 1, Nodes: 3, Faulty: 4 * time.Second, Priorities: true, Trace: &trace}
	report(t, opt, Run(opt))
	if !bytes.Contains(trace.Bytes(), []byte("transferring leadership to a node with a higher leader-priority")) {
		t.Error("no leader has handed over for a priority")
	}
}
