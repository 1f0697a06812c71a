// Package memory has the rules of a server for maxmemory that need no connection, and its reports on memory.
// Everything here belongs to the goroutine of the event loop.
package memory

import (
	"strings"
	"time"

	"github.com/laurocaetano/foxtail/engine"
)

// ParsePolicy reads a maxmemory-policy.
func ParsePolicy(policy string) engine.Eviction {
	of, by, _ := strings.Cut(policy, "-")
	return engine.Eviction{Volatile: of == "volatile", By: map[string]engine.EvictionOrder{
		"lru": engine.EvictLRU, "lfu": engine.EvictLFU, "lrm": engine.EvictLRM, "ttl": engine.EvictTTL,
		"random": engine.EvictRandom,
	}[by]}
}

// containerSpare is what a node needs besides its data and a fifth of them: the log's end, buffers, garbage.
const containerSpare = 128 << 20

// DataWithin returns how much data a node can hold in a container of so many bytes; 0: any number.
func DataWithin(container int) int { return max((container-containerSpare)/5*4, container/4) }

// Stall records since when memory has been far above the limit without any key being evicted.
type Stall struct {
	isFar   bool
	since   time.Duration
	applied uint64 // the last entry at that time
	evicted uint64 // keys up to then
}

// Eviction has stalled after so much time and so many entries: one long script, or a burst of writes, is no reason.
const (
	StallTime    = 2 * time.Second
	StallEntries = 32
	StallOverMin = 16 << 20 // bytes above the limit that are far, or a quarter of the limit if that is more
)

// Check reports whether writes go on while nothing is evicted, as with a leader that is busy with old entries. over is
// the excess over the limit.
func (s *Stall) Check(e *engine.Engine, over, limit int, now time.Duration) (isStalled bool) {
	if over <= max(StallOverMin, limit/4) {
		s.isFar = false
		return false
	}
	if evicted := e.Stats().EvictedKeys; !s.isFar || evicted != s.evicted {
		*s = Stall{isFar: true, since: now, applied: e.Applied(), evicted: evicted}
	}
	return now-s.since >= StallTime && e.Applied()-s.applied >= StallEntries
}

// Wait is the wait of a postponed write for eviction.
type Wait struct {
	UsedMax int // the used memory at which the write fits

	lowest int // used memory so far; 0: the wait has not begun
	since  time.Duration
}

// IsOver reports whether the write is to be tried again: either it fits, or eviction has made no progress for
// StallTime. The leader may then have lost the write's demand, which another attempt renews. The engine limits the
// attempts.
func (w *Wait) IsOver(used int, now time.Duration) bool {
	if w.lowest == 0 || used < w.lowest {
		w.lowest, w.since = used, now
	}
	return used <= w.UsedMax || now-w.since >= StallTime
}
