// Package share lets many goroutines take turns on a few CPUs, so that the event loop keeps a core for itself and a
// short job does not wait for long ones to finish.
package share

import "sync/atomic"

// CPUs admits a fixed number of goroutines at a time, in the order of their arrival.
type CPUs chan struct{}

// New returns CPUs that admits n goroutines at a time.
func New(n int) CPUs { return make(CPUs, n) }

// Run waits for a CPU and calls work.
func (c CPUs) Run(work func()) {
	c <- struct{}{}
	defer func() { <-c }()
	work()
}

// Job is work that runs in time slices and can be stopped. Any goroutine may call Stop and Slices.
type Job struct {
	slices  atomic.Int64
	stopped atomic.Bool
}

// Yield ends a time slice, and returns after the goroutines that waited have had theirs. It reports whether the job
// must stop. REQUIRES: the caller runs inside c.Run.
func (j *Job) Yield(c CPUs) (stop bool) {
	j.slices.Add(1)
	if !j.Stopped() {
		<-c // hands the CPU to the first waiter, if there is one
		c <- struct{}{}
	}
	return j.Stopped()
}

// Stop makes Yield return true from now on.
func (j *Job) Stop() { j.stopped.Store(true) }

// Stopped reports whether Stop was called.
func (j *Job) Stopped() bool { return j.stopped.Load() }

// Slices returns the number of calls of Yield.
func (j *Job) Slices() int64 { return j.slices.Load() }
