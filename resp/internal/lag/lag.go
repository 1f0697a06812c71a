// Package lag measures for how long a follower has been missing committed log entries.
package lag

import (
	"slices"
	"time"
)

// Samples holds earlier commit indexes that a follower has not reached yet, oldest first. One sample would not be
// enough: whenever a permanently slow follower reached that sample, the follower would seem to have caught up.
type Samples []sample

// sample is a commit index, with the time at which the index was first seen.
type sample struct {
	commit uint64
	at     time.Duration
}

// samplesMax bounds the memory for a follower that stays behind.
const samplesMax = 64

// Add records the current commit index, and discards the samples that the follower's match index has reached. Like
// append, Add may overwrite s.
func (s Samples) Add(commit, match uint64, now time.Duration) Samples {
	s = slices.DeleteFunc(s, func(old sample) bool { return old.commit <= match })
	if len(s) > 0 && s[len(s)-1].commit >= commit {
		return s
	}
	if len(s) == samplesMax { // Every second sample is dropped, so a long lag is measured less precisely.
		for i := range samplesMax / 2 {
			s[i] = s[2*i]
		}
		s = s[:samplesMax/2]
	}
	return append(s, sample{commit, now})
}

// Lag returns the age of the oldest sample that the follower's match index has not reached, or 0 if there is none.
func (s Samples) Lag(match uint64, now time.Duration) time.Duration {
	for _, old := range s {
		if old.commit > match {
			return now - old.at
		}
	}
	return 0
}
