package stats

import (
	"math"
	"time"
)

// Waits measures request latency, from the arrival of a command to its reply, including replication and disk writes.
// Replies are grouped by the arrival time of their commands, so that the clock is read per turn of the event loop
// instead of per command.
type Waits struct {
	arrived time.Duration // the arrival time of the commands that are being read
	last    replies
	before  []replies // the earlier groups of this turn; few, because replies are in order

	began, ended time.Duration // the start of the latest turn, and the end of the latest turn with replies

	Total  uint64            // replies since the start
	Sum    time.Duration     // total latency of all replies
	Counts [WaitSteps]uint64 // number of replies in each latency bucket

	lately [WaitSteps]uint32 // number of replies in each bucket since the last Take
}

// replies counts the replies to commands that share one arrival time.
type replies struct {
	arrived time.Duration
	n       uint32
}

const (
	// WaitSteps is the number of latency buckets: six per power of ten from 10 µs to 10 s, and one for longer times.
	WaitSteps = 6*6 + 2

	groupsMax   = 16
	longTurnMin = time.Millisecond
	noWait      = 50 * time.Microsecond // a shorter gap between turns means that input was already waiting
)

var stepFactors = [6]float64{1, 1.5, 2, 3, 5, 7}

// waitBounds holds the upper bound of each latency bucket except the last, which is unbounded.
var waitBounds = func() (bounds [WaitSteps - 1]time.Duration) {
	for i := range bounds {
		bounds[i] = time.Duration(math.Round(stepFactors[i%6]*math.Pow10(i/6)*10)) * time.Microsecond
	}
	return bounds
}()

// WaitBound returns the upper bound of a latency bucket. It returns false for the last bucket, which is unbounded.
func WaitBound(step int) (longest time.Duration, ok bool) {
	if step < len(waitBounds) {
		return waitBounds[step], true
	}
	return 0, false
}

func waitStep(d time.Duration) int {
	low, high := 0, len(waitBounds)
	for low < high {
		if middle := (low + high) / 2; waitBounds[middle] < d {
			low = middle + 1
		} else {
			high = middle
		}
	}
	return low
}

// Begin sets the arrival time for the commands of a new turn of the event loop. If the turn directly follows a long
// turn, its commands arrived during that turn, and are assumed to have arrived halfway through it.
func (w *Waits) Begin(now time.Duration) {
	w.arrived = now
	if long := w.ended - w.began; long >= longTurnMin && now-w.ended < noWait {
		w.arrived -= long / 2
	}
	w.began = now
}

// Arrived returns the estimated arrival time of the commands that are being read.
func (w *Waits) Arrived() time.Duration { return w.arrived }

// SetArrived overrides the arrival time for the following commands, and returns the previous value.
func (w *Waits) SetArrived(at time.Duration) (before time.Duration) {
	before, w.arrived = w.arrived, at
	return before
}

// Replied counts the reply to a command with the given arrival time. End records its latency after the reply has been
// sent.
func (w *Waits) Replied(arrived time.Duration) {
	w.Total++
	if w.last.arrived == arrived {
		w.last.n++
		return
	}
	w.next(arrived)
}

func (w *Waits) next(arrived time.Duration) {
	if w.last.n > 0 && len(w.before) < groupsMax {
		w.before = append(w.before, w.last)
	} else if w.last.n > 0 { // too many groups: merge into the last one
		w.before[groupsMax-1].n += w.last.n
	}
	w.last = replies{arrived, 1}
}

// HasReplies reports whether there were replies in this turn.
func (w *Waits) HasReplies() bool { return w.last.n > 0 }

// End records the latency of all replies in this turn of the event loop. Call it after the replies have been sent.
func (w *Waits) End(now time.Duration) {
	w.ended = now
	for _, r := range w.before {
		w.add(now-r.arrived, r.n)
	}
	w.add(now-w.last.arrived, w.last.n)
	w.before = w.before[:0]
	w.last.n = 0
}

func (w *Waits) add(d time.Duration, n uint32) {
	step := waitStep(d)
	w.Sum += d * time.Duration(n)
	w.Counts[step] += uint64(n)
	w.lately[step] += n
}

// WaitCounts is a compact latency histogram. Each bucket's count is stored in one byte on a logarithmic scale,
// accurate to 4 %.
type WaitCounts [WaitSteps]uint8

// Take returns the latency histogram of the replies since the previous call.
func (w *Waits) Take() (c WaitCounts) {
	for i, n := range w.lately {
		c[i] = uint8(min(math.Round(10*math.Log2(float64(n)+1)), math.MaxUint8))
	}
	w.lately = [WaitSteps]uint32{}
	return c
}

// AddTo decodes the count of each bucket and adds it to sum.
func (c *WaitCounts) AddTo(sum *[WaitSteps]float64) {
	for i, n := range c {
		sum[i] += math.Round(math.Exp2(float64(n)/10) - 1)
	}
}

// WaitPercentile returns the p-th percentile of a latency histogram, or 0 if the histogram is empty. It interpolates
// linearly within a bucket.
func WaitPercentile(counts *[WaitSteps]float64, p float64) time.Duration {
	total := 0.0
	for _, n := range counts {
		total += n
	}

	want := total * p / 100
	for i, n := range counts {
		if n == 0 || n < want {
			want -= n
			continue
		}

		// The last bucket has no upper bound, so its lower bound is the result.
		if i == len(waitBounds) {
			return waitBounds[i-1]
		}
		low := time.Duration(0)
		if i > 0 {
			low = waitBounds[i-1]
		}
		return low + time.Duration(float64(waitBounds[i]-low)*want/n)
	}
	return 0
}
