package eviction

import "testing"

func TestDemandsBehindARetriedWriteDoNotLapse(t *testing.T) {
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
		ds.Excess(usedMax, limit, nowMs) // The leader sees that the room is made.
		ds.End(1, session)
		ds.Ran(operation)
	}
}
