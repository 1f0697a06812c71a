package main

import (
	"path/filepath"
	"testing"

	"github.com/laurocaetano/foxtail/bench/report"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// A busy machine can raise any latency, so the test checks only a lower bound: a switchover crosses the link.
func TestStandbyIsMeasured(t *testing.T) {
	tier.Slow(t)
	opt := smallest(t)
	if err := measure(t.Context(), opt, []measurement{{name: "standby", run: measureStandby}}); err != nil {
		t.Fatal(err)
	}
	text := readPage(t, filepath.Join(opt.out, report.TableFile))
	if ms := valueInTable(t, text, "switchover: slowest write"); ms < millis(siteRoundTrip) {
		t.Errorf("the slowest write takes %v ms, which is less than a round trip", ms)
	}
}
