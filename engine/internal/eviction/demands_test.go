package eviction

import "testing"

func TestMemoryDemandsQueuedBehindARetriedWriteDoNotExpire(t *testing.T) {
	const limit, usedMax, writes = 100, 40, 5
	operation := []byte("the same script")
	var ds Demands
	for session := range uint64(writes) {
		ds.Add(Demand{Origin: 1, Session: session, Limit: limit, UsedMax: usedMax, RetryAt: usedMax,
			Fingerprint: FingerprintOf(operation)})
	}
	for session := range uint64(writes) {
		nowMs := 1 + int64(session)*unclaimedMs
		if got := ds.Excess(limit, limit, nowMs); got != limit-usedMax {
			t.Fatalf("%d bytes are evicted for write %d, want %d", got, session, limit-usedMax)
		}
		ds.Excess(usedMax, limit, nowMs) // The leader sees that enough memory has been freed.
		ds.End(1, session, nowMs)
		ds.Ran(operation)
	}
}

func TestProcessesTakeTurnsInTheOrderOfTheirDemands(t *testing.T) {
	var ds Demands
	for session, origin := range []uint64{1, 2, 1, 3} {
		ds.Add(Demand{Origin: origin, Session: uint64(session), RetryAt: 40})
	}
	expect := func(nowMs int64, want [3]int) {
		t.Helper()
		if got := [3]int{ds.Ahead(1, 40, nowMs), ds.Ahead(2, 40, nowMs), ds.Ahead(3, 40, nowMs)}; got != want {
			t.Errorf("at %d ms, the processes wait for %v writes, want %v", nowMs, got, want)
		}
	}
	expect(1, [3]int{0, 1, 3})
	ds.End(1, 0, unclaimedMs)
	expect(2*unclaimedMs, [3]int{1, 0, 2})
	expect(4*unclaimedMs, [3]int{0, 0, 0}) // Process 2 has not used the memory that was freed for it.
}
