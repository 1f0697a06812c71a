package node

import (
	"time"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/resp/turn"
)

// indexBuildEntry is a placeholder entry that makes the coroutine continue a search index build, so that indexing a
// slow document can be suspended like a slow entry. Its log index is 0, which no real entry has.
var indexBuildEntry = cluster.Entry{}

// continueBuild runs one slice of a search index build, in the coroutine that applies entries. A slice that was slow
// enough to be suspended has held up requests, so the build then pauses to let clients run.
func (m *machine) continueBuild() {
	began := m.core.clock.Now()
	m.engine.Builds.Continue()
	if m.wasSuspended {
		m.buildPause.begin(began, m.core.clock.Now())
	}
}

// buildPause is the pause of an index build after a slice that was suspended, and has therefore held requests. Without
// the pause, each client would get one reply for each slice, and a client that repeats its request after -BUSY would
// always meet the next slice.
type buildPause struct {
	until time.Duration
}

const sliceToPauseRatio = 8

// begin pauses the index build for a fraction of the time that its last slice of work took. The minimum of one
// nanosecond makes the pause last until the end of this event loop iteration.
func (r *buildPause) begin(sliceBegan, now time.Duration) {
	r.until = now + max((now-sliceBegan)/sliceToPauseRatio, time.Nanosecond)
}

func (r *buildPause) isActive(now time.Duration) bool { return now < r.until }

// due returns the time at which the event loop must wake up to end the pause, or turn.Never.
func (r *buildPause) due(now time.Duration) time.Duration {
	if r.isActive(now) {
		return r.until
	}
	return turn.Never
}
