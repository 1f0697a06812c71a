package main

import (
	"math"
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
	opt.rounds = 3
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

	value := func(name string) float64 {
		t.Helper()
		row := regexp.MustCompile(`\| ` + name + ` \|[^|]*\|[^|]*\|[^0-9|]*([0-9.]+)(k?)`).FindStringSubmatch(text)
		if row == nil {
			t.Fatalf("no value of %q in\n%s", name, text)
		}
		v, err := strconv.ParseFloat(row[1], 64)
		if err != nil {
			t.Fatal(err)
		}
		if row[2] == "k" {
			return 1000 * v
		}
		return v
	}
	if ms := value("20 ms: GET at a follower: median"); ms < millis(farRoundTrip) {
		t.Errorf("GET takes %v ms, which is less than a round trip", ms)
	}

	// A reader who divides the milliseconds of the table gets its round trips, apart from rounding.
	increase := func(figure string) float64 { return value("20 ms: "+figure) - value("0 ms: "+figure) }
	for _, c := range chains {
		for node := range 2 {
			name := "20 ms: " + c.figure(node, "round trips")
			want := increase(c.figure(node, c.statistic())) / increase(linkFigure)
			if got := value(name); math.Abs(got-want) > 0.1+want/50 {
				t.Errorf("%s is %v, but the milliseconds give %.2f", name, got, want)
			}
		}
	}
}
