package share

import (
	"sync"
	"testing"
)

// The long jobs are stopped only after the short job has run, so the test hangs unless they yield the only CPU.
func TestShortJobOvertakesLongOnes(t *testing.T) {
	cpus := New(1)
	inside := 0
	var long [3]Job
	var started, ended sync.WaitGroup
	slice := func() {
		inside++
		if inside != 1 {
			t.Errorf("%d jobs run on one CPU", inside)
		}
		inside--
	}
	for i := range long {
		started.Add(1)
		ended.Go(func() {
			cpus.Run(func() {
				for started.Done(); !long[i].Yield(cpus); {
					slice()
				}
			})
		})
	}
	started.Wait()
	cpus.Run(slice)
	for i := range long {
		long[i].Stop()
	}
	ended.Wait()
	if len(cpus) != 0 || long[0].Slices() == 0 {
		t.Errorf("%d CPUs are still taken after %d slices", len(cpus), long[0].Slices())
	}
}
