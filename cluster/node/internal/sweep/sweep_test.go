package sweep

import (
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster"
)

func TestSweepsApproachTheTargetTime(t *testing.T) {
	for perKey, want := range map[time.Duration]int{10: sizeMax, 500: 2000, 20_000: 50, time.Second: sizeMin} {
		var p Pacer
		n := 0
		for range 15 {
			n = p.Begin(0, 1<<30)
			p.Applied(0, time.Duration(n)*perKey)
		}
		if n != want {
			t.Errorf("at %v per key, a sweep has %d keys, want %d", perKey, n, want)
		}
	}
}

func TestPreemptedSweepHardlyShrinksTheNext(t *testing.T) {
	var p Pacer
	p.Begin(0, 1<<30)
	p.Applied(0, 50*targetMin)
	if n := p.Begin(0, 1<<30); n != sizeFirst*3/4 {
		t.Errorf("the next sweep has %d keys, want %d", n, sizeFirst*3/4)
	}
}

func TestSweepsKeepUpWithNewKeys(t *testing.T) {
	const first, added = 100_000, 5000
	var p Pacer
	expiring := first
	for range 100 {
		n := p.Begin(0, expiring)
		p.Applied(0, time.Duration(n)*2*time.Microsecond)
		expiring += added - n
	}
	if expiring > first+added {
		t.Errorf("the keys have grown from %d to %d", first, expiring)
	}
}

func TestOneSweepIsInFlightAndAFailurePauses(t *testing.T) {
	var p Pacer
	p.Begin(0, 1)
	if p.IsDue(time.Hour, true) {
		t.Error("a second sweep is due")
	}
	p.Failed(nil)
	if p.IsDue(retryPause-1, true) || !p.IsDue(retryPause, true) {
		t.Error("the next sweep is not due exactly after the pause")
	}
}

func TestFullDiskGetsFewLargeSweeps(t *testing.T) {
	var p Pacer
	p.Begin(0, 1<<20)
	p.Failed(cluster.ErrNoSpace)
	if n := p.Begin(retryPause, 1<<20); n != sizeMax || !p.UsesReserve() {
		t.Errorf("after a refusal, a sweep has %d keys; uses the reserve: %v", n, p.UsesReserve())
	}
	p.Applied(0, 0)
	if n := p.Begin(retryPause, 1<<19); n != sizeFirst || p.UsesReserve() {
		t.Errorf("the following sweep has %d keys; uses the reserve: %v", n, p.UsesReserve())
	}
}

func TestSlowCommitsGetLongerSweepsUpToALimit(t *testing.T) {
	for commit, want := range map[time.Duration]int{0: 1000, 1500 * time.Microsecond: 1500, time.Second: 1800} {
		var p Pacer
		n := 0
		for range 15 {
			n = p.Begin(time.Hour, 1<<30)
			p.Applied(time.Hour+commit, time.Duration(n)*time.Microsecond)
		}
		if n != want {
			t.Errorf("if a commit takes %v, a sweep has %d keys, want %d", commit, n, want)
		}
	}
}
