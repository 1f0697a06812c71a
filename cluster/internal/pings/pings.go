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
//
// Clients that wait for their replies leave even a narrow link idle for most of the time, so periodic pings miss the
// delay of these clients. One more ping in each period therefore trails some data, and the slower ping is the sample.
type Timer struct {
	unanswered []sentPing
	samples    [Samples]time.Duration
	answered   int // the number of samples so far
	sampledAt  time.Duration
	Fastest    time.Duration // the shortest sampled round trip on this link, which shows the distance to the peer

	MayTrail bool          // the extra ping that follows data has not been sent in this period
	trailing time.Duration // the round-trip time of the extra ping that followed data
}

type sentPing struct {
	at         time.Duration
	isTrailing bool
}

// Sent records that a ping was sent. isTrailing is true for the extra ping that follows data.
func (t *Timer) Sent(now time.Duration, isTrailing bool) {
	t.unanswered = append(t.unanswered, sentPing{now, isTrailing})
	t.MayTrail = !isTrailing
}

// Replied records the reply to the oldest unanswered ping. tick is the length of a Raft tick.
func (t *Timer) Replied(now, tick time.Duration) {
	if len(t.unanswered) == 0 {
		return
	}
	ping := t.unanswered[0]
	switch took := min(max(now-ping.at, 0), Endless); {
	case ping.isTrailing && took >= tick && now-t.sampledAt > pingBurst:
		t.trailing = took
	case ping.isTrailing: // a healthy peer may need so long to receive and store the data
	case now-t.sampledAt > pingBurst:
		// A node that was paused answers all waiting pings at once. One pause must not look like a lasting delay.
		t.samples[t.answered%Samples] = max(took, t.trailing)
		if t.answered == 0 || took < t.Fastest {
			t.Fastest = took
		}
		t.answered, t.sampledAt, t.trailing = t.answered+1, now, 0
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
