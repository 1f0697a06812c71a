//go:build !linux

package node

import "time"

// blockThread waits for d. Package syscall has no portable call that sleeps, so only the goroutine blocks here.
func blockThread(d time.Duration) { time.Sleep(d) }
