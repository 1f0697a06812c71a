package stats

// Sample holds a node's activity during one SamplePeriod, and its client count and memory use at the end of the
// period.
type Sample struct {
	Slot     uint32 // the Unix time of the period's end, divided by SamplePeriod
	Requests uint32
	Writes   uint32 // the requests that were writes
	Errors   uint32
	Evicted  uint32 // evicted keys; all nodes have the same count
	Clients  uint32
	Nodes    uint32 // the nodes that ran during the period, as far as this node knows
	Memory   uint64 // bytes of data, as compared with maxmemory
	Waits    WaitCounts

	Shard  uint32 // the shard whose data Memory measures; 0 while the node has not got that data
	Shards uint32 // the number of shards in the cluster
}

const (
	SamplePeriod = 10          // seconds
	samplesMax   = 3600/10 + 1 // one hour of samples, including both endpoints
)

// History holds the samples of the last hour. The zero value is ready.
type History struct {
	samples []Sample // sorted by Slot
}

// Add appends a sample. It first drops the samples with the same or a later time, which exist if the clock was set
// back.
func (h *History) Add(s Sample) {
	if h.samples == nil {
		h.samples = make([]Sample, 0, samplesMax)
	}
	n := len(h.samples)
	for n > 0 && h.samples[n-1].Slot >= s.Slot {
		n--
	}
	h.samples = h.samples[:n]
	if n == samplesMax {
		h.samples = h.samples[:copy(h.samples, h.samples[1:])]
	}
	h.samples = append(h.samples, s)
}

// Since returns the samples whose period number (Sample.Slot) is at least slot. They are valid until the next Add.
func (h *History) Since(slot uint32) []Sample {
	i := len(h.samples)
	for i > 0 && h.samples[i-1].Slot >= slot {
		i--
	}
	return h.samples[i:]
}
