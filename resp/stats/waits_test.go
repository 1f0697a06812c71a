package stats

import (
	"testing"
	"time"
)

func TestWaits(t *testing.T) {
	var w Waits
	const ms = time.Millisecond
	turn := func(begin, end time.Duration, replies ...time.Duration) {
		w.Begin(begin)
		for _, arrived := range replies {
			if arrived == 0 {
				arrived = w.Arrived()
			}
			w.Replied(arrived)
		}
		if w.HasReplies() {
			w.End(end)
		}
	}
	turn(10*ms, 10*ms+40*time.Microsecond, 0, 0, 0)
	turn(20*ms, 22*ms, 0, 10*ms, 10*ms, 0) // Two replies took 12 ms, and two took 2 ms.
	// This request arrived during the previous, long turn, so it took 2 ms.
	turn(22*ms+10*time.Microsecond, 23*ms, 0)
	turn(23*ms+500*time.Microsecond, 0) // This turn has no replies.
	turn(30*ms, 20*time.Second, 0)      // This wait exceeds the largest bucket.
	if w.Total != 9 || w.Sum != 20*time.Second+110*time.Microsecond {
		t.Errorf("%d replies in %v", w.Total, w.Sum)
	}
	counts := w.Take()
	var sum [WaitSteps]float64
	counts.AddTo(&sum)
	for _, c := range []struct {
		longest time.Duration
		n       float64
	}{{50 * time.Microsecond, 3}, {2 * ms, 3}, {15 * ms, 2}, {0, 1}} {
		for i := range sum {
			if longest, _ := WaitBound(i); longest == c.longest && (sum[i] != c.n || w.Counts[i] != uint64(c.n)) {
				t.Errorf("up to %v: %v, %d; want %v", c.longest, sum[i], w.Counts[i], c.n)
			}
		}
	}
	if got := WaitPercentile(&sum, 50); got < 1500*time.Microsecond || got > 2*ms {
		t.Errorf("median %v", got)
	}
	if got := WaitPercentile(&sum, 99.9); got != 10*time.Second {
		t.Errorf("the longest is %v", got)
	}
	if w.Take() != (WaitCounts{}) || WaitPercentile(&[WaitSteps]float64{}, 50) != 0 {
		t.Error("something is left")
	}
}

// One turn answers requests that arrived in many different turns, as after a long wait for a leader.
func TestWaitsOfManyTurns(t *testing.T) {
	var w Waits
	w.Begin(time.Second)
	for i := range time.Duration(100) {
		w.Replied(i * time.Millisecond)
	}
	w.End(time.Second)
	n := uint64(0)
	for _, c := range w.Counts {
		n += c
	}
	if n != 100 || w.HasReplies() {
		t.Errorf("%d of 100 were counted", n)
	}
	if allocs := testing.AllocsPerRun(100, func() { w.Begin(2 * time.Second); w.Replied(1); w.Replied(w.Arrived()); w.End(2 * time.Second) }); allocs != 0 {
		t.Errorf("%v allocations", allocs)
	}
}

func TestCompactWaitCountsAreAccurateWithinFourPercent(t *testing.T) {
	for _, n := range []uint32{0, 1, 2, 3, 7, 100, 12345, 30_000_000} {
		w := Waits{lately: [WaitSteps]uint32{n}}
		counts := w.Take()
		var sum [WaitSteps]float64
		counts.AddTo(&sum)
		if sum[0] < 0.96*float64(n) || sum[0] > 1.04*float64(n) {
			t.Errorf("%d became %v", n, sum[0])
		}
	}
}

func TestHistoryKeepsOneHour(t *testing.T) {
	var h History
	for i := range uint32(1000) {
		h.Add(Sample{Slot: i})
	}
	if all := h.Since(0); len(all) != 361 || all[0].Slot != 639 || cap(h.samples) != samplesMax {
		t.Errorf("%d samples in room for %d", len(all), cap(h.samples))
	}
	if got := h.Since(998); len(got) != 2 || got[0].Slot != 998 || len(h.Since(1000)) != 0 {
		t.Errorf("since 998: %v", got)
	}
	h.Add(Sample{Slot: 700, Requests: 1}) // The clock has jumped back.
	if all := h.Since(0); len(all) != 62 || all[61].Requests != 1 {
		t.Errorf("%d samples after the clock was set back", len(all))
	}
}
