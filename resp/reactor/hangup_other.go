//go:build !(linux || darwin || dragonfly || freebsd || netbsd || openbsd)

package reactor

// isHungUp returns false, because these systems reveal the end of a socket's input only to a read.
func isHungUp(uintptr) bool { return false }
