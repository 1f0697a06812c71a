package main

import (
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/bench/report"
	"github.com/laurocaetano/foxtail/cluster/node/acceptance/tier"
)

// A busy machine can raise any latency, so the test checks only a lower bound: a read takes at least one round trip.
func TestRoundTripsAreMeasured(t *testing.T) {
	tier.Slow(t)
	opt := smallest(t)
	opt.reading /= 4
	if err := measure(t.Context(), opt, []measurement{{name: "round-trips", run: measureRoundTrips}}); err != nil {
		t.Fatal(err)
	}
	text := readPage(t, filepath.Join(opt.out, report.TableFile))
	for _, want := range []string{
		"| 0 ms: SET at a follower: CPU time of all nodes |", "| 1 ms: GET beside other readers at the leader: mean |",
		"| 20 ms: WATCH, GET, EXEC at a follower: round trips |", "| 20 ms: share of contended commits at follower 2 |",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("no %q in\n%s", want, text)
		}
	}
	row := regexp.MustCompile(`\| 20 ms: GET at a follower: median \|[^0-9]*([0-9.]+)(k?) ms`).FindStringSubmatch(text)
	if row == nil {
		t.Fatalf("no latency of GET in\n%s", text)
	}
	if ms, err := strconv.ParseFloat(row[1], 64); err != nil || ms < millis(farRoundTrip) && row[2] == "" {
		t.Errorf("GET takes %s ms (%v), which is less than a round trip", row[1], err)
	}
}
