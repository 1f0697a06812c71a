package keyuse

import "testing"

func TestCountFollowsTheDirectives(t *testing.T) {
	const hash, start, minute = 7, 1_000_000, 60_000
	for _, test := range []struct {
		logFactor, decayMinutes, laterMs int64
		want                             uint8
	}{
		{0, 1, 0, 24}, // the first use counts 5, and each further use 1
		{0, 1, 3 * minute, 21},
		{0, 2, 3 * minute, 23},
		{0, 0, 999 * minute, 24},
		{0, 1, 999 * minute, 0},
		{0, 1, -200, 24}, // The node's clock is behind the time of the last use.
		{1 << 62, 1 << 62, minute, 6},
	} {
		u := New()
		u.Tune(test.logFactor, test.decayMinutes)
		u.MakeRoom(1, 0)
		for range 20 {
			u.Note(hash, Tick(start), true)
		}
		if got, used := u.Of(hash, Tick(start+test.laterMs)); got != test.want || used != Tick(start) {
			t.Errorf("%+v: count %d, used at %d", test, got, used)
		}
	}
}

func TestTableStaysWithinItsShareOfTheLimit(t *testing.T) {
	u := New()
	for range bitsMax {
		u.MakeRoom(1<<30, 100<<20)
	}
	if bytes := 4*len(u.ticks) + len(u.counts); bytes != 20<<20 {
		t.Errorf("the table has %d bytes", bytes)
	}
}

func TestTableShrinksInStepsAndKeepsItsRecords(t *testing.T) {
	const keys, tick, early, late, asked = 3_000_000, 1000, 1 << 20, 0xfff << 20, 0xffe << 20
	u := New()
	u.Tune(0, 0)
	for range bitsMax {
		u.MakeRoom(keys, 0)
	}
	for range 20 {
		for _, hash := range []uint32{early, late, asked} {
			u.Note(hash, tick, false)
		}
	}
	expect := func(hash, wantUsed uint32) {
		t.Helper()
		if count, used := u.Of(hash, tick+1); count != 24 || used != wantUsed {
			t.Errorf("hash %x has the count %d and the tick %d, want 24 and %d", hash, count, used, wantUsed)
		}
	}
	if u.Shrink(keys/2, 0) || len(u.ticks) != 1<<23 {
		t.Fatalf("a table of the right size has changed to %d buckets", len(u.ticks))
	}
	steps := 0
	for ; u.Shrink(2000, 0); steps++ {
		if steps == 1 {
			u.Note(late, tick+1, false)
			expect(asked, tick)
		}
	}
	u.MakeRoom(2000, 0)
	if steps != 512 || len(u.ticks) != 1<<22 || u.larger != nil {
		t.Errorf("the table has %d buckets after %d steps", len(u.ticks), steps)
	}
	expect(early, tick)
	expect(late, tick+1)
}

func TestNewKeysDoNotInheritTheCountersOfFlushedHotKeys(t *testing.T) {
	const tick = 1000
	u := New()
	u.Tune(0, 0)
	for range bitsMax {
		u.MakeRoom(100_000, 0)
	}
	for i := range uint32(20 << bitsMin) {
		u.Note(i<<(32-bitsMin), tick, false)
	}
	for more := true; more; {
		more = u.Shrink(0, 0)
	}
	if count, _ := u.Of(1<<19, tick); count != countFirst {
		t.Errorf("an unused key has the count %d, want %d", count, countFirst)
	}
}

func TestAccessesKeepTheirOrderAndDecayWhenTicksWrap(t *testing.T) {
	const wrapMs, minute = 5 << 32 * tickMs, 60_000
	u := New()
	u.MakeRoom(1, 0)
	now := Tick(wrapMs + 2*minute)

	previous := Recency(0, now)
	for i, test := range []struct {
		atMs      int64
		wantCount uint8
	}{{wrapMs - minute, 2}, {wrapMs + minute, 4}, {wrapMs + 3*minute, 5}} {
		hash := uint32(i) << 30
		u.Note(hash, Tick(test.atMs), false)

		count, used := u.Of(hash, now)
		recency := Recency(used, now)
		if count != test.wantCount || recency <= previous {
			t.Errorf("%+v: count %d, recency %d after %d", test, count, recency, previous)
		}
		previous = recency
	}
}
