package stats

import "math/bits"

// Histogram counts durations in logarithmic buckets, with four buckets for each power of two in nanoseconds.
type Histogram struct {
	counts [40 * 4]uint64
	total  uint64
}

// Total returns the number of recorded durations.
func (h *Histogram) Total() uint64 { return h.total }

func (h *Histogram) add(ns uint64) {
	h.total++
	h.counts[bucketOf(ns)]++
}

func bucketOf(ns uint64) int {
	if ns < 4 {
		return int(ns)
	}
	e := bits.Len64(ns) - 1 // >= 2
	return min((e-1)*4+int(ns>>(e-2)&3), 40*4-1)
}

// bucketMax is the largest time of a bucket.
func bucketMax(bucket int) uint64 {
	if bucket < 4 {
		return uint64(bucket)
	}
	e := bucket/4 + 1
	return uint64(bucket%4+5)<<(e-2) - 1
}

// Percentile returns the time in nanoseconds that p percent of the calls did not exceed.
func (h *Histogram) Percentile(p float64) uint64 {
	want := max(uint64(p/100*float64(h.total)+0.5), 1)
	var seen uint64
	for i, n := range h.counts {
		seen += n
		if n > 0 && seen >= want {
			return bucketMax(i)
		}
	}
	return 0
}

// ByUsec returns the cumulative histogram. Each pair holds an upper bound in microseconds, which is a power of two,
// and the number of calls within that bound.
func (h *Histogram) ByUsec() (pairs [][2]uint64) {
	var seen uint64
	usec := uint64(1)
	for bucket, n := range h.counts {
		if n == 0 {
			continue
		}
		for usec*1000 < bucketMax(bucket) {
			usec *= 2
		}
		seen += n
		if last := len(pairs) - 1; last >= 0 && pairs[last][0] == usec {
			pairs[last][1] = seen
		} else {
			pairs = append(pairs, [2]uint64{usec, seen})
		}
	}
	return pairs
}
