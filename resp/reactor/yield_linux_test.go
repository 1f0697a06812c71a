package reactor

import (
	"testing"
	"time"
)

// paced simulates waits of the event loop that each end with an event after gap. For the last simulated second, it
// returns the number of system calls per wait, and the longest time without a yield to the Go scheduler.
func paced(gap time.Duration) (callsPerWait float64, unyielded time.Duration) {
	var p pace
	now := time.Unix(1, 0)
	from := now.Add(time.Second)
	yielded := now
	waits := 0
	calls := 0
	for now.Before(from.Add(time.Second)) {
		if now.Before(from) {
			waits = 0
			calls = 0
			unyielded = 0
		}
		p.begin(now)
		waits++
		for event := now.Add(gap); now.Before(event); calls++ {
			slice, yields := p.next(now, -1)
			if yields {
				yielded = now
			}
			if slice < 0 {
				slice = gap
			}
			now = now.Add(min(slice, event.Sub(now)))
			unyielded = max(unyielded, now.Sub(yielded))
		}
	}
	return float64(calls) / float64(waits), unyielded
}

func TestSteadyLoopYieldsInTime(t *testing.T) {
	for _, gap := range []time.Duration{100 * time.Microsecond, time.Millisecond, 20 * time.Millisecond} {
		calls, unyielded := paced(gap)
		if unyielded > paceYieldMax || calls > 1+float64(gap)/float64(paceYieldMin) {
			t.Errorf("an event every %v: %v without a yield, %.2f calls per wait", gap, unyielded, calls)
		}
	}
}

func TestIdleLoopIsNotWoken(t *testing.T) {
	if calls, unyielded := paced(50 * time.Millisecond); calls != 1 || unyielded < time.Second {
		t.Errorf("%.2f calls per wait, %v without a yield", calls, unyielded)
	}
}

// A busy event loop splits Wait into short waits. Wait must still last until its deadline, and the splitting must stop
// once the loop is idle.
func TestPacedWaitLastsUntilItsDeadline(t *testing.T) {
	r, err := New()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	now := time.Now()
	p := &r.poll.(*epoll).pace
	p.steadyFrom, p.lastWait = now.Add(-time.Second), now
	until := now.Add(2 * pacePause)
	if _, err := r.Wait(until); err != nil || time.Now().Before(until) {
		t.Errorf("Wait returns %v early, with %v", time.Until(until), err)
	}
	if slice, yields := p.next(p.lastWait.Add(2*pacePause), -1); slice >= 0 || yields {
		t.Errorf("after the pause: a wait of %v, yields: %v", slice, yields)
	}
}
