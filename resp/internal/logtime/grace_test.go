package logtime

import "testing"

func TestGracePeriodFollowsSlowCommitsButNoOutage(t *testing.T) {
	type entry struct{ stampMs, appliedMs int64 }
	for name, tt := range map[string]struct {
		entries []entry
		wantMs  int64
	}{
		"no entry":          {nil, 100},
		"fast commits":      {[]entry{{0, 2}, {10, 12}, {20, 22}}, 100},
		"slow commits":      {[]entry{{0, 120}, {200, 440}, {500, 620}}, 360},
		"very slow commits": {[]entry{{0, 900}, {1000, 1900}, {2000, 2900}}, 1000},
		"recovered disk":    {[]entry{{0, 120}, {200, 320}, {400, 520}, {600, 602}}, 100},
		"replayed log":      {[]entry{{0, 5000}, {10, 5001}, {20, 5002}, {30, 5003}}, 100},
		"two pauses":        {[]entry{{0, 2}, {10, 3000}, {3010, 6000}}, 100},
		"clock set back":    {[]entry{{9000, 9002}, {0, 120}, {200, 320}, {400, 520}}, 360},
	} {
		var g grace
		for _, e := range tt.entries {
			g.noteApplied(e.stampMs, e.appliedMs)
		}
		if got := g.periodMs(); got != tt.wantMs {
			t.Errorf("%s: the period is %d ms, want %d ms", name, got, tt.wantMs)
		}
	}
}
