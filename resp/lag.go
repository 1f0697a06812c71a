package resp

import (
	"slices"
	"time"
)

// lagSamples measures for how long a follower has been missing committed entries. It holds earlier commit indexes that
// a follower has not reached yet, oldest first. One sample would not be enough: whenever a permanently slow follower
// reached that sample, the follower would seem to have caught up.
type lagSamples []lagSample

// lagSample is a commit index, with the time at which the index was first seen.
type lagSample struct {
	commit uint64
	at     time.Duration
}

// lagSamplesMax bounds the memory for a follower that stays behind.
const lagSamplesMax = 64

// add records the current commit index, and discards the samples that the follower's match index has reached. Like
// append, add may overwrite s.
func (s lagSamples) add(commit, match uint64, now time.Duration) lagSamples {
	s = slices.DeleteFunc(s, func(old lagSample) bool { return old.commit <= match })
	if len(s) > 0 && s[len(s)-1].commit >= commit {
		return s
	}
	if len(s) == lagSamplesMax { // Every second sample is dropped, so a long lag is measured less precisely.
		for i := range lagSamplesMax / 2 {
			s[i] = s[2*i]
		}
		s = s[:lagSamplesMax/2]
	}
	return append(s, lagSample{commit, now})
}

// lag returns the age of the oldest sample that the follower's match index has not reached, or 0 if there is none.
func (s lagSamples) lag(match uint64, now time.Duration) time.Duration {
	for _, old := range s {
		if old.commit > match {
			return now - old.at
		}
	}
	return 0
}
