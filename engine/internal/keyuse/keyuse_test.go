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
		{0, 1, -200, 24}, // two clocks differ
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
