package node

import (
	"sync"
	"testing"
)

// Each stall ends only after the next goroutine has begun to run the loop.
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
