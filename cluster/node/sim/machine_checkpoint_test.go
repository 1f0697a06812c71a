package sim

import (
	"strings"
	"testing"
)

// The runs must reach the case that checkpoints exist for: a node installs a snapshot that was taken during an entry.
func TestCheckpointsAreInstalled(t *testing.T) {
	if *plantedMax == 0 && !*long {
		t.Skip("takes several runs: -planted 30s, or -long")
	}
	installed := 0
	for s := range uint64(8) {
		var trace strings.Builder
		opt := Options{Seed: s + 1, Mode: Memory, Nodes: 3, Only: openEntryKind.name, Trace: &trace}
		r := Run(opt)
		report(t, opt, r)
		installed += strings.Count(trace.String(), "from a checkpoint")
	}
	if t.Logf("%d checkpoints were installed", installed); installed == 0 {
		t.Fail()
	}
}
