package sim

import (
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

func playFullCache(t *testing.T, mode Mode, script func(s scenario)) {
	w := newScenarioWorld(layout{mode: mode, nodes: 3})
	w.cfg.snapshotBytes = 8 << 10
	playIn(t, w, script)
}

// Writes are held during the snapshots. That takes more time, and more snapshots, than the hourly budget allows a
// member for other background work, and the cache must still refuse no request.
func TestFullCacheServesDuringSnapshots(t *testing.T) {
	tier.Medium(t)
	playFullCache(t, Always, func(s scenario) {
		s.checkFullCache(16)
		if held := s.cache.heldForSnapshots(); held < 45*time.Second {
			s.failf("writes were held for only %v: nothing was tested", held)
		}
	})
}

func TestFullCacheServesDuringChecks(t *testing.T) {
	tier.Medium(t)
	playFullCache(t, Memory, func(s scenario) {
		s.checkFullCache(1)
		if s.leader(1).of(1).State.Unfinished < time.Second {
			s.failf("no check was given up: nothing was tested")
		}
	})
}
