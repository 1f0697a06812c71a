//go:build !linux

package precise

import "time"

// SleepUntil blocks the calling goroutine until the deadline.
func SleepUntil(deadline time.Time) { time.Sleep(time.Until(deadline)) }

// SetTimerSlack does nothing, because only Linux has that setting.
func SetTimerSlack(time.Duration) error { return nil }
