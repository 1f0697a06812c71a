package node

import (
	"sync"
	"testing"
)

// When a call on the event loop stalls, another goroutine must take over the loop. Each stall here ends only after that
// takeover, so the test would hang without it.
func TestLoopContinuesWhileACallStalls(t *testing.T) {
	const stalls = 3
	var others sync.WaitGroup
	posted, resume := make(chan func(), 1), make(chan struct{})
	loops, done := 0, 0
	over := takeover{post: func(f func()) { posted <- f }}
	err := over.supervise(others.Go, func() error {
		loops++
		if loops > 1 {
			resume <- struct{}{}
			(<-posted)()
		}
		if loops <= stalls {
			over.inline(func() { <-resume }, func() { done++ })
			t.Error("a call returned into a loop that was taken over")
		}
		return nil
	})
	others.Wait()
	if err != nil || loops != stalls+1 || done != stalls {
		t.Errorf("%d loops and %d completed calls after %d stalls: %v", loops, done, stalls, err)
	}
}
