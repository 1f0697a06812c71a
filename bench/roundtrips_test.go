package main

import (
	"math"
	"path/filepath"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/bench/report"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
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

	value := func(name string) float64 { return valueInTable(t, text, name) }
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

// At a follower, WATCH and GET take one round trip each, and EXEC takes two. Several links carry messages at once, so
// the result is higher if the links wait for a processor.
//
//ci:quiet
func TestLinksDoNotDelayEachOther(t *testing.T) {
	tier.Slow(t)
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(2))
	opt := smallest(t)
	opt.reading = 80 * time.Millisecond
	opt.rounds = 3
	if err := measure(t.Context(), opt, []measurement{{name: "round-trips", run: measureRoundTrips}}); err != nil {
		t.Fatal(err)
	}

	table := readPage(t, filepath.Join(opt.out, report.TableFile))
	if got := valueInTable(t, table, "20 ms: WATCH, GET, EXEC at a follower: round trips"); math.Abs(got-4) > 0.25 {
		t.Errorf("the transaction takes %v round trips, want 4", got)
	}
}

func valueInTable(t *testing.T, table, name string) float64 {
	t.Helper()
	row := regexp.MustCompile(`\| ` + name + ` \|[^|]*\|[^|]*\|[^0-9|]*([0-9.]+)(k?)`).FindStringSubmatch(table)
	if row == nil {
		t.Fatalf("no value of %q in\n%s", name, table)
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
