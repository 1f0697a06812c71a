package stats

// Command counts the calls of one command and keeps how long they took. The zero value is ready.
type Command struct {
	Calls, Rejected, Failed uint64
	runs                    uint64 // counts started calls, to select the ones that are timed
	timeNs                  uint64 // total duration of the timed calls
	usec                    uint64 // the largest total that Usec has returned
	// Cheap says that only a sample of the calls is timed.
	Cheap bool
	// Times is the histogram of the durations of the timed calls. It is the last field, so that the counters that
	// every call updates share a cache line.
	Times Histogram
}

// Only one in sampleEvery calls of a cheap command is timed. That adds about 6 ns to a GET that takes 90 ns
// (BenchmarkPipeline in resp).
const sampleEvery = 16

// NextIsTimed counts a call that begins, and reports whether to time it.
func (c *Command) NextIsTimed() bool {
	c.runs++
	return !c.Cheap || c.runs%sampleEvery == 1
}

// Took records the time of a call.
func (c *Command) Took(ns uint64) {
	c.timeNs += ns
	c.Times.add(ns)
}

// Usec estimates the total and mean duration of the given number of calls, in microseconds, from the timed sample.
// Both are 0 if no call was timed. The total never decreases, because monitoring systems would take that for a restart
// and count the whole time again.
func (c *Command) Usec(calls uint64) (total uint64, perCall float64) {
	if c.Times.total == 0 {
		return 0, 0
	}
	perCall = float64(c.timeNs) / 1000 / float64(c.Times.total)
	c.usec = max(c.usec, uint64(perCall*float64(calls)))
	return c.usec, perCall
}

// Reset zeroes all but Cheap.
func (c *Command) Reset() { *c = Command{Cheap: c.Cheap} }
