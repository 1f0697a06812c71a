package memory

import (
	"runtime/debug"
	"sync"
	"sync/atomic"
)

// purger runs one collection at a time. All requests that arrive meanwhile share one more collection, so a pipeline of
// MEMORY PURGE takes at most two goroutines.
type purger struct {
	running  sync.Mutex
	isQueued atomic.Bool
}

var processPurger purger

// Purge collects the garbage and returns free memory to the system, in the background.
func Purge() { processPurger.request(debug.FreeOSMemory) }

// request makes sure that a call of free begins after this call, and reports whether that needed a new goroutine.
func (p *purger) request(free func()) (hasStarted bool) {
	if p.isQueued.Swap(true) {
		return false
	}
	go func() {
		p.running.Lock()
		defer p.running.Unlock()
		p.isQueued.Store(false)
		free()
	}()
	return true
}
