package node

import (
	"runtime"
	"sync/atomic"
	"time"
)

// takeover keeps the loop running while the disk stalls. The loop's goroutine calls the disk itself, because handing
// each sync to another goroutine costs a fifth more CPU time for writes without a pipeline. A supervisor looks at the
// call from time to time. If it finds the same call twice, it starts the loop on a new goroutine, with a new turn. The
// old goroutine only completes the call, posts the result like any work in the background, and exits.
//
// The exit would run deferred calls concurrently with the new loop, so no function between the loop and the call may
// defer anything. TestNoDeferOnTheStackOfADiskCall checks that.
type takeover struct {
	// calls is odd during a call. The loop adds 1 before the call. Whoever adds 1 after it owns the loop.
	calls  atomic.Uint64
	asleep atomic.Bool // the supervisor waits for wake, so that an idle node has no timer
	wake   chan struct{}
	post   func(done func())
}

// takeoverPeriod is the time between two looks. The loop waits for the disk for one to two periods.
const takeoverPeriod = 20 * time.Millisecond

// inline implements cluster.Config.Inline. It does not return if the loop was taken over.
func (t *takeover) inline(work, done func()) bool {
	call := t.calls.Add(1)
	if t.asleep.Load() && t.asleep.Swap(false) {
		t.wake <- struct{}{}
	}
	work()
	if !t.calls.CompareAndSwap(call, call+1) {
		t.post(done)
		runtime.Goexit()
	}
	return true
}

// supervise runs loop until it returns, on goroutines that start creates.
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
			call := t.calls.Load()
			if call == seen && call%2 == 0 && t.fallAsleep(call) {
				continue
			}
			if call == seen && call%2 == 1 && t.calls.CompareAndSwap(call, call+1) {
				start(run)
			}
		}
		seen = t.calls.Load()
		timer.Reset(takeoverPeriod)
	}
}

// fallAsleep reports whether the next call will wake the supervisor.
func (t *takeover) fallAsleep(lastCall uint64) bool {
	t.asleep.Store(true)
	return t.calls.Load() == lastCall || !t.asleep.Swap(false)
}
