package cluster

// copyRates compares the speed of an in-memory leader's snapshot transfer with the write load. A member that receives
// less than the clients write would fall behind again after the transfer, so throttling writes for its copy gains
// nothing.
type copyRates struct {
	// load measures the log from the start of the copy until the copy first needs throttling. Afterwards, the log shows
	// the rate that the leader admits, and no longer the rate that the clients want.
	load        byteRate
	isThrottled bool

	// transfer measures from the first acknowledgement to the latest, which leaves out the receiver's preparation.
	transfer byteRate
}

// noteLog samples the clients' write rate from the running total of the log's bytes. Sampling ends when throttling
// begins, because the log then no longer shows the rate that the clients want.
func (r *copyRates) noteLog(tick uint64, total int64) {
	if !r.isThrottled {
		r.load.note(tick, total)
	}
}

// noteThrottled ends the measurement of the load.
func (r *copyRates) noteThrottled() { r.isThrottled = true }

// noteAcked records how many bytes of the snapshot the receiver has acknowledged.
func (r *copyRates) noteAcked(tick uint64, total int64) {
	if total > r.transfer.last.total {
		r.transfer.note(tick, total)
	}
}

// isOutpaced reports whether the snapshot transfer has been measured for at least ticksMin, and is slower than the
// clients' writes.
func (r *copyRates) isOutpaced(ticksMin int) bool {
	return r.transfer.ticks() >= uint64(ticksMin) && r.transfer.perTick() < r.load.perTick()
}

// byteRate is the mean growth of a running total between its first and its last sample.
type byteRate struct {
	first, last byteSample
	hasBegun    bool
}

type byteSample struct {
	tick  uint64
	total int64
}

func (r *byteRate) note(tick uint64, total int64) {
	r.last = byteSample{tick, total}
	if !r.hasBegun {
		r.first = r.last
		r.hasBegun = true
	}
}

func (r *byteRate) ticks() uint64 { return r.last.tick - r.first.tick }

func (r *byteRate) perTick() int64 { return (r.last.total - r.first.total) / int64(max(r.ticks(), 1)) }
