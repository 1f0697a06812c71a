package stats

import (
	"slices"
	"strings"
	"testing"
	"time"
)

func TestHistogram(t *testing.T) {
	var h Histogram
	for _, ns := range []uint64{1, 5, 100, 1000, 1500, 1 << 20} {
		h.add(ns)
		if top := bucketMax(bucketOf(ns)); top < ns || top > ns+ns/4+1 {
			t.Errorf("%d ns is counted as up to %d", ns, top)
		}
	}
	if got := h.Percentile(50); got < 100 || got > 125 {
		t.Errorf("half of the calls took up to %d ns", got)
	}
	if got, want := h.ByUsec(), [][2]uint64{{1, 3}, {2, 5}, {2048, 6}}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// After a long idle period, the rate depends only on the newest sample, not on the samples from before that period.
func TestRateAfterIdlePeriodUsesOnlyNewSample(t *testing.T) {
	var c Counters
	now := time.Duration(0)
	for range 3 * rateSamples {
		now += samplePeriod
		c.Commands += 100
		c.Sample(now)
	}
	if got := c.CommandsPerSec(); got != 1000 {
		t.Errorf("%d commands a second, want 1000", got)
	}
	now += time.Hour
	c.Sample(now)
	if got := c.CommandsPerSec(); got != 0 {
		t.Errorf("%d commands a second after an idle hour", got)
	}
}

func TestErrorCodeCountersAreBounded(t *testing.T) {
	var c Counters
	for i := range 2 * errorCodesMax {
		c.CountError(strings.Repeat("X", i) + " of a script")
	}
	c.CountError("X again")
	codes := 0
	for code, n := range c.ErrorCodes() {
		codes++
		if code == "X" && n != 2 {
			t.Errorf("%d errors with code X", n)
		}
	}
	if codes != errorCodesMax || c.Errors != 2*errorCodesMax+1 {
		t.Errorf("%d codes, %d errors", codes, c.Errors)
	}
	c.CountError("OOM command not allowed")
	if n := c.errorCodes["OOM"]; n == nil || *n != 1 {
		t.Error("the codes of scripts have displaced OOM")
	}
}

// The number of stored spikes is bounded, and the graph has the format of Redis' LATENCY GRAPH.
func TestLatencyGraph(t *testing.T) {
	l := Latency{Threshold: time.Millisecond}
	for i := range spikesMax + 10 {
		l.Record("command", int64(i), time.Duration(i+1)*time.Millisecond)
	}
	if last := l.Spikes("command").Last; len(last) != spikesMax || last[0].Ms != 11 {
		t.Fatalf("%d spikes from %d ms on", len(last), last[0].Ms)
	}
	l.Record("x", 100, 20*time.Millisecond)
	want := "x - high 20 ms, low 20 ms (all time high 20 ms)\n" + strings.Repeat("-", 80) + "\n \n \n \n_\n\n5\ns\n"
	if got := l.Spikes("x").Graph("x", 105); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

func TestLoggedArgumentsAreTruncated(t *testing.T) {
	args := [][]byte{[]byte("MSET"), make([]byte, 1000), []byte("secret")}
	for range 40 {
		args = append(args, []byte("x"))
	}
	got := ArgLimits{Count: 32, Bytes: 128}.Shorten(args, func(i int) bool { return i == 2 })
	if len(got) != 32 || got[2] != Redacted || got[31] != "... (12 more arguments)" || !strings.HasSuffix(got[1], "... (872 more bytes)") {
		t.Errorf("%q", got)
	}
}

func TestTimeOfCallsNeverDecreases(t *testing.T) {
	c := Command{Cheap: true}
	var last uint64
	for calls := uint64(1); calls <= 1000; calls++ {
		if c.NextIsTimed() {
			c.Took(1_000_000 / calls)
		}
		total, _ := c.Usec(calls)
		if total < last {
			t.Fatalf("after %d calls: %d us, before that %d", calls, total, last)
		}
		last = total
	}
	c.Reset()
	if last == 0 {
		t.Error("no time at all")
	}
	if total, _ := c.Usec(1); total != 0 {
		t.Errorf("after the reset: %d us", total)
	}
}
