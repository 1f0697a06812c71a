// Package pings measures the round-trip time of a connection between two nodes.
package pings

import (
	"slices"
	"time"
)

// Range is the range of several measurements of a delay.
type Range struct{ Shortest, Longest time.Duration }

// These constants define the samples.
const (
	Samples   = 4                    // consecutive pings that make a Range
	pingBurst = 5 * time.Millisecond // replies within this time make one sample
	Endless   = time.Hour            // the delay to a node that is not reachable
)

// Timer times the pings on one link. Replies arrive in the order of the pings.
type Timer struct {
	unanswered []time.Duration // when each unanswered ping was sent
	samples    [Samples]time.Duration
	answered   int // the number of samples so far
	sampledAt  time.Duration
}

// Sent records that a ping was sent.
func (t *Timer) Sent(now time.Duration) { t.unanswered = append(t.unanswered, now) }

// Replied records the reply to the oldest unanswered ping.
func (t *Timer) Replied(now time.Duration) {
	if len(t.unanswered) == 0 {
		return
	}
	// A node that was paused answers all waiting pings at once. One pause must not look like a lasting delay.
	if now-t.sampledAt > pingBurst {
		t.samples[t.answered%Samples] = min(max(now-t.unanswered[0], 0), Endless)
		t.answered++
		t.sampledAt = now
	}
	t.unanswered = slices.Delete(t.unanswered, 0, 1)
}

// Recent returns the range of the last Samples round-trip times, ignoring the shortest time. A link with fewer
// samples has the widest possible range, because its speed is not known yet.
func (t *Timer) Recent() Range {
	if t.answered < Samples {
		return Range{0, Endless}
	}
	// The shortest sample is left out, because a ping can find even a saturated link idle for a moment.
	sorted := t.samples
	slices.Sort(sorted[:])
	return Range{sorted[1], sorted[Samples-1]}
}
