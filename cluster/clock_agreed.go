package cluster

import "slices"

const (
	// clockToleranceMs is how far the time of a new entry may be from the agreed time. Within that distance, a leader
	// uses its own clock, so that the delay of the reports does not show in a healthy cluster.
	clockToleranceMs = 100

	// agreedDecay limits how fast late reports can hold the agreed time back: by one part in so many.
	agreedDecay = 100
)

// agreedTime is a time that most wall clocks have reached, as far as this node knows.
//
// A report is old when it arrives, so it proves that a clock has reached a time, but not that the clock is behind. The
// agreed time therefore rises at once to the median of the clocks, and otherwise follows the monotonic clock. That rule
// also decides between two clocks: the one that has stepped away from the agreed time has no effect.
type agreedTime struct {
	isKnown     bool
	minusMonoMs int64 // the agreed time minus the monotonic clock
	updatedMs   int64 // the monotonic time of the last update
}

func (a *agreedTime) forget() { *a = agreedTime{} }

// advance moves the agreed time along with all wall clocks (Config.Forwarded).
func (a *agreedTime) advance(ms int64) { a.minusMonoMs += ms }

// update adapts the agreed time to clocksMs, which it sorts. Each element is a wall clock minus this node's monotonic
// clock, and one of them is this node's. lastEntryMs is the time of the last applied entry.
func (a *agreedTime) update(now Instant, clocksMs []int64, lastEntryMs int64) {
	monoMs := now.Mono.Milliseconds()
	decayMs := monoMs/agreedDecay - a.updatedMs/agreedDecay
	a.updatedMs = monoMs

	// An even number of clocks has two medians. Between them, the log shows how far the agreed time has come. Without
	// that bound, a slow peer would stop the expiry of keys after a restart of this node.
	slices.Sort(clocksMs)
	low, high := clocksMs[(len(clocksMs)-1)/2], clocksMs[len(clocksMs)/2]
	low = max(low, min(high, lastEntryMs-clockToleranceMs-monoMs))

	switch {
	case !a.isKnown, a.minusMonoMs < low, a.minusMonoMs-high > clockDifferenceMax.Milliseconds():
		a.isKnown = true
		a.minusMonoMs = low
	case a.minusMonoMs > high:
		// The reports are late, this machine's clocks run fast, or most clocks were set back. Only this node's wall
		// clock can confirm such a step.
		a.minusMonoMs = max(high, min(now.UnixMs-monoMs, a.minusMonoMs-decayMs))
	}
}
