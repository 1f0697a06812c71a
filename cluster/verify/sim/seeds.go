package sim

import (
	"fmt"
	"runtime"
	"runtime/debug"
	"sync"
	"time"
)

// Total holds the summed statistics of several runs.
type Total struct {
	Seeds     int
	Simulated time.Duration
	Took      time.Duration
	Answered  int // number of answered requests
	Audits    AuditStats
	Faults    map[string]int // number of injected faults, by name

	exceptions exceptionCounts
}

// These are the garbage collector's settings during Seeds. Most runs are small and short, so a large heap is cheaper
// than frequent collections. heapMax limits the memory per processor for the few large runs.
const (
	gcPercent = 3000
	heapMax   = 512 << 20
)

// Seeds runs n simulations in parallel, with consecutive seeds from opt.Seed. It passes every result to the callback,
// one at a time, and starts no more runs once the callback returns false. The parameter shrink limits how often a
// failed run is repeated in search of a failure with fewer faults.
func Seeds(opt Options, n, shrink int, each func(Options, Result) (more bool)) Total {
	total := Total{Faults: map[string]int{}}
	next, end := opt.Seed, opt.Seed+uint64(n)
	var mu sync.Mutex
	var wg sync.WaitGroup

	// Each setter returns the previous value, which the deferred call restores. A negative limit only reads the limit.
	defer debug.SetGCPercent(debug.SetGCPercent(gcPercent))
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(min(debug.SetMemoryLimit(-1), int64(runtime.GOMAXPROCS(0))*heapMax)))

	began := time.Now()
	for range min(runtime.GOMAXPROCS(0), n) {
		wg.Go(func() {
			mu.Lock()
			defer mu.Unlock()
			for next < end {
				opt := opt
				opt.Seed = next
				for opt.suits != nil && !opt.suits(newWorld(opt)) {
					opt.Seed++
					next++
					end++
				}
				next++

				mu.Unlock()
				r := Run(opt)
				if r.Err != nil && shrink > 0 {
					opt, r = Shrink(opt, r, shrink)
				}

				mu.Lock()
				total.add(r)
				if !each(opt, r) {
					end = next
				}
			}
		})
	}

	wg.Wait()
	total.Took = time.Since(began)
	return total
}

func (t *Total) add(r Result) {
	t.Seeds++
	t.Simulated += r.Simulated
	t.Answered += r.Stats.Acked + r.Stats.Reads
	t.Audits.Unstable += r.Stats.Audits.Unstable
	t.Audits.Compared += r.Stats.Audits.Compared
	t.Audits.Failing += r.Stats.Audits.Failing
	t.Audits.Steps += r.Stats.Audits.Steps
	for e, runs := range r.Stats.exceptions {
		t.exceptions[e] += runs
	}
	for kind, n := range r.Kinds {
		t.Faults[kind] += n
	}
}

func (t Total) String() string {
	faults := 0
	for _, n := range t.Faults {
		faults += n
	}
	return fmt.Sprintf("%d seeds: %v simulated in %v (%.0f times as fast), %d requests answered, %d faults",
		t.Seeds, t.Simulated.Round(time.Second), t.Took.Round(time.Millisecond), t.Simulated.Seconds()/t.Took.Seconds(), t.Answered, faults)
}
