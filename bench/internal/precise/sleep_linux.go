package precise

import (
	"time"

	"golang.org/x/sys/unix"
)

// SleepUntil blocks the calling thread until the deadline.
func SleepUntil(deadline time.Time) {
	for wait := time.Until(deadline); wait > 0; wait = time.Until(deadline) {
		// A sleep of a positive duration fails only if a signal interrupts the sleep, and the loop then continues.
		_ = unix.Nanosleep(new(unix.NsecToTimespec(int64(wait))), nil)
	}
}

// SetTimerSlack sets the time by which the kernel may extend the sleeps of the calling thread. Zero restores the
// default.
func SetTimerSlack(slack time.Duration) error {
	return unix.Prctl(unix.PR_SET_TIMERSLACK, uintptr(slack), 0, 0, 0)
}
