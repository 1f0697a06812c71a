package node

import (
	"syscall"
	"time"
)

// blockThread waits for d in a system call, as an fsync does. time.Sleep would free the thread for other goroutines
// at once, and so hide the cost of a real disk to Go's scheduler.
func blockThread(d time.Duration) {
	rest := syscall.NsecToTimespec(d.Nanoseconds())
	for syscall.Nanosleep(&rest, &rest) == syscall.EINTR {
	}
}
