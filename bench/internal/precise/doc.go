// Package precise sleeps with an accuracy of tens of microseconds on Linux, where Go's timers can be a millisecond
// late. Other systems use Go's timers.
package precise
