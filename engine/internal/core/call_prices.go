package core

// Helpers with which handlers use the meter (meter.go) and the account of memory (memory.go). TestAmplification checks
// every row of the command table against these rules:
//
//   - Each loop over arguments or elements counts its steps, by Call.CountSteps or CountServingSteps.
//   - Work that is not bounded by the size of the request has a price: by Affords if the handler can compute the price
//     in advance, and else by a Tally.
//   - A write that can take more memory than its arguments is priced by Call.Fits, or by a ResultSize.

// StepsFor returns the steps for copying, hashing or comparing one element of so many bytes.
func StepsFor(bytes int) int { return 1 + bytes/BytesPerStep }

// largeElement is the size from which a single element counts steps of its own in a reply.
const largeElement = 4 << 10

// CountServingSteps is Call.CountSteps for a loop that also runs when a blocked call is served. The entry can then be
// suspended only if the reply is held back.
func CountServingSteps(c *Call, steps int) {
	if c.CountSteps(steps); c.serving != nil && pausesOf(c) != nil {
		c.e.pauses.ifDue(false)
	}
}

// Affords states the price of the work that a handler is about to do, as Call.Charge does. If it returns false, the
// handler must return without a reply: either the read is too long for the event loop, or the command had bypassed the
// meter because Redis calls it fast, and has now run again under the meter.
// REQUIRES: the handler has neither replied nor written, and will not block.
func Affords(c *Call, price int) bool {
	m := &c.e.meter
	switch {
	case c.budget > 0:
		c.long = price > c.budget
		return !c.long
	case price < PriceMin || c.serving != nil:
		return true
	case !c.metered && c.applying && m.on:
		if c.cmd.Flags&Write != 0 {
			c.e.stats.writes-- // the second run counts
		}
		m.run(c)
		return false
	case !c.metered && !c.applying && c.inScript && m.long.decide != nil:
		m.run(c)
		return false
	}
	c.mayBlock = false // so the command can run under a savepoint
	c.Charge(price)
	return true
}

// repeatedPriceMax is the highest price of the repetitions in one reply: some seconds.
const repeatedPriceMax = 100_000_000

const errRepeatedReply Error = "ERR the reply would be too large: the request repeats too many keys, IDs or patterns"

// MayRepeat limits the price of a reply that repeats data, from level 5 on. A verdict cannot end such a reply, because
// the meter must ask for the verdict as soon as it cannot hold the reply back any more. If MayRepeat returns false, it
// has replied with an error.
func MayRepeat(c *Call, price int) bool {
	if price > repeatedPriceMax && c.applying && c.e.entry.level >= 5 {
		c.Err(errRepeatedReply)
		return false
	}
	return true
}

// IsUnpriced reports whether prices at most decide if the call, a read, may finish on the event loop. Such prices may
// follow the real work, since no result depends on them.
func IsUnpriced(c *Call) bool { return !c.applying && !c.inScript && !c.metered }

// Tally prices work whose amount shows only while the handler does it. The steps must follow from the arguments and
// the logical state alone.
type Tally struct {
	c       *Call
	Total   int // steps so far
	unpaid  int
	Stopped bool // the handler must return without a reply, as after Affords
}

// NewTally returns an empty tally for a call.
func NewTally(c *Call) Tally { return Tally{c: c} }

// Add counts steps, and reports whether the handler may continue. REQUIRES: as for Affords.
func (t *Tally) Add(steps int) bool {
	t.c.CountSteps(steps) // first, because Affords may end the command after the work for these steps
	t.Total, t.unpaid = t.Total+steps, t.unpaid+steps
	switch {
	case t.Stopped:
		return false
	case t.c.budget > 0:
		t.Stopped = !Affords(t.c, t.Total)
	case t.unpaid >= PriceMin:
		t.Stopped, t.unpaid = !Affords(t.c, t.unpaid), 0
	}
	return !t.Stopped
}

// AddRepeatedly states the same prices as n calls of Add, in fewer calls.
func (t *Tally) AddRepeatedly(steps, n int) bool {
	for n > 0 {
		some := min(n, max((PriceMin-t.unpaid+steps-1)/steps, 1))
		if n -= some; !t.Add(some * steps) {
			return false
		}
	}
	return true
}

// ResultSize prices the memory of a result that a write builds aside, while the result grows. An estimate in advance
// would refuse the intersection of two large sets even if it is empty.
type ResultSize struct {
	c              *Call // nil: nothing is priced, because the command only reads
	bytes, checked int
	Refused        bool // the reply is -OOM, and the handler must return
}

// NewResultSize returns an empty account of the result of a write.
func NewResultSize(c *Call) ResultSize { return ResultSize{c: c} }

// IsPriced reports whether g belongs to a write. The zero value prices nothing.
func (g *ResultSize) IsPriced() bool { return g.c != nil }

// growthStep is how many bytes a result may grow between two checks.
const growthStep = 256 << 10

// Add counts bytes that the result is about to take, and reports whether the handler may continue.
func (g *ResultSize) Add(bytes int) bool {
	if g.bytes += bytes; g.bytes-g.checked >= growthStep {
		return g.Fits()
	}
	return !g.Refused
}

// Fits reports whether all bytes so far fit. REQUIRES: as for Call.Fits.
func (g *ResultSize) Fits() bool {
	if !g.Refused && g.c != nil {
		g.Refused, g.checked = !g.c.Fits(g.bytes), g.bytes
	}
	return !g.Refused
}

// IsMetered reports whether prices of work or memory have any effect on the call. If not, a handler can skip
// computing an expensive price.
func IsMetered(c *Call) bool { return c.e.meter.on || c.e.memory.active }

// MemoryLeft returns the bytes between the accounted memory of the keys and the ceiling of the memory limit.
// isLimited is false if there is no limit. Indexes are left out, because counting them could suspend the entry.
// A read on a ReadView goes by the limit of its node.
func MemoryLeft(c *Call) (bytes int, isLimited bool) {
	if room := c.e.memory.viewRoom; room > 0 {
		return room, true
	}
	if c.e.entry.limit.Bytes == 0 {
		return 0, false
	}
	return c.e.entry.limit.Ceiling() - c.e.data.memoryUsed(), true
}
