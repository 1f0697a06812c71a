package node

import (
	"runtime"
	"sync/atomic"
	"time"
)

// takeover keeps the event loop running while the disk stalls. The loop's goroutine does disk I/O itself, because
// handing each fsync to another goroutine costs a fifth more CPU time for unpipelined writes. A supervisor goroutine
// checks periodically whether a disk call is in progress. If two checks find the same call, the supervisor restarts
// the loop on a new goroutine. The old goroutine completes the call, posts the result to the new loop, and exits.
//
// The exit would run deferred calls concurrently with the new loop, so no function between the loop and the call may
// defer anything. TestNoDeferOnTheStackOfADiskCall checks that.
type takeover struct {
	// diskCallCounter is a counter that is odd during a disk call. The event loop increments it before the call. The
	// loop and the supervisor then race to increment it again, and the winner continues the loop.
	diskCallCounter    atomic.Uint64
	isSupervisorAsleep atomic.Bool // the supervisor waits for wake, so that an idle node has no timer
	wake               chan struct{}
	post               func(done func())
}

// takeoverPeriod is the interval between checks for a stalled disk call. A stall blocks the event loop for one to two
// periods before another goroutine continues the loop.
const takeoverPeriod = 20 * time.Millisecond

// inline implements cluster.Config.Inline: it runs the disk operation work on the event loop's goroutine. If another
// goroutine takes over the loop meanwhile, inline posts done to the loop and exits its goroutine instead of returning.
func (t *takeover) inline(work, done func()) bool {
	call := t.diskCallCounter.Add(1)
	if t.isSupervisorAsleep.Load() && t.isSupervisorAsleep.Swap(false) {
		t.wake <- struct{}{}
	}
	work()
	if !t.diskCallCounter.CompareAndSwap(call, call+1) {
		// Another goroutine runs the loop now. Returning would let two goroutines change the node's state.
		t.post(done)
		runtime.Goexit()
	}
	return true
}

// supervise runs the event loop on a goroutine created by start, and restarts it on a new goroutine whenever a disk
// call stalls. It returns the result of loop.
func (t *takeover) supervise(start func(func()), loop func() error) error {
	t.wake = make(chan struct{}, 1)
	ended := make(chan error, 1)
	run := func() { ended <- loop() }
	start(run)

	timer := time.NewTimer(takeoverPeriod)
	defer timer.Stop()
	for seen := uint64(0); ; {
		select {
		case err := <-ended:
			return err
		case <-t.wake:
		case <-timer.C:
			// The counter is odd during a disk call. If it has not changed for a whole period, an even value means that
			// the disk is idle, and an odd value that a call has stalled.
			call := t.diskCallCounter.Load()
			if call == seen && call%2 == 0 && t.fallAsleep(call) {
				continue
			}
			// The stalled goroutine races for the same increment, and the winner continues the event loop.
			if call == seen && call%2 == 1 && t.diskCallCounter.CompareAndSwap(call, call+1) {
				start(run)
			}
		}
		seen = t.diskCallCounter.Load()
		timer.Reset(takeoverPeriod)
	}
}

// fallAsleep asks the event loop to wake the supervisor at the next disk call, and reports whether the supervisor may
// stop its timer. It returns false if a call has begun since lastCall without seeing that request.
func (t *takeover) fallAsleep(lastCall uint64) bool {
	t.isSupervisorAsleep.Store(true)
	// If a new call has already cleared the flag, that call also sends the wake-up signal, so sleeping is safe.
	return t.diskCallCounter.Load() == lastCall || !t.isSupervisorAsleep.Swap(false)
}
