// Package load sends requests and measures the replies. It knows addresses and
// commands, not which server listens there.
//
//	closed.go     closed loop: the next request follows the reply, for throughput
//	loop.go       its clients, many on a goroutine, which cost less than a server
//	one.go        one client, for the latency of an idle server
//	open.go       open loop: a fixed rate, for the latency of a busy one
//	cache.go      a closed loop that reads, and stores what it misses
//	fill.go       keys before a measurement
//	benchmark.go  redis-benchmark
//	etcd.go       a closed loop against etcd
//	request.go    requests; reader.go: replies
package load

import (
	"math/rand/v2"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
)

// Result holds the request count, duration and latencies of a workload run. A run fails at the first error reply,
// unless it counts those replies.
type Result struct {
	Ops     int64
	Failed  int64 // the error replies among Ops (Open.CountsErrors)
	Elapsed time.Duration
	Latency *hdrhistogram.Histogram // in nanoseconds; nil from redis-benchmark
}

// PerSecond is the throughput.
func (r Result) PerSecond() float64 { return float64(r.Ops) / r.Elapsed.Seconds() }

// P is a percentile of the latency.
func (r Result) P(percentile float64) time.Duration {
	return time.Duration(r.Latency.ValueAtQuantile(percentile))
}

// newHistogram returns a latency histogram that covers a nanosecond to a minute, with three significant digits.
func newHistogram() *hdrhistogram.Histogram {
	return hdrhistogram.New(1, time.Minute.Nanoseconds(), 3)
}

func newRand() *rand.Rand { return rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64())) }

// record adds a latency to the histogram.
func (r *Result) record(d time.Duration) {
	r.Latency.RecordValue(min(max(d.Nanoseconds(), 1), r.Latency.HighestTrackableValue())) // in range: no error
}

// Add merges the request count and latencies of o into r, to combine concurrent clients or several rounds. Elapsed is
// unchanged.
func (r *Result) Add(o Result) {
	r.Ops += o.Ops
	r.Failed += o.Failed
	if r.Latency == nil {
		r.Latency = newHistogram()
	}
	if o.Latency != nil {
		r.Latency.Merge(o.Latency)
	}
}
