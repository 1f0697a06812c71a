package core

import (
	"slices"

	"github.com/laurocaetano/foxtail/engine/value"
)

// Helpers with which handlers use the meter (meter.go) and the account of memory (memory.go). TestAmplification checks
// every row of the command table against these rules:
//
//   - Each loop over arguments or elements counts its steps, by Call.did or didServing.
//   - Work that is not bounded by the size of the request has a price: by affords if the handler can compute the price
//     in advance, and else by a tally.
//   - A write that can take more memory than its arguments is priced by Call.fits, or by a resultSize.

// stepsFor returns the steps for copying, hashing or comparing one element of so many bytes.
func stepsFor(bytes int) int { return 1 + bytes/bytesPerStep }

// largeElement is the size from which a single element counts steps of its own in a reply.
const largeElement = 4 << 10

// didServing is Call.did for the loops that a blocked call runs, too, when it is served. The entry can be suspended
// then only if the reply is held back.
func didServing(c *Call, steps int) {
	if c.did(steps); c.serving != nil && pausesOf(c) != nil {
		c.e.pauses.ifDue(false)
	}
}

// affords states the price of the work that a handler is about to do, as Call.charge does. If it returns false, the
// handler must return without a reply: either the read is too long for the event loop, or the command had bypassed the
// meter because Redis calls it fast, and has now run again under the meter.
// REQUIRES: the handler has neither replied nor written, and will not block.
func affords(c *Call, price int) bool {
	m := &c.e.meter
	switch {
	case c.budget > 0:
		c.long = price > c.budget
		return !c.long
	case price < priceMin || c.serving != nil:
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
	c.charge(price)
	return true
}

// repeatedPriceMax is the highest price of the repetitions in one reply: some seconds.
const repeatedPriceMax = 100_000_000

const errRepeatedReply Error = "ERR the reply would be too large: the request repeats too many keys, IDs or patterns"

// mayRepeat limits the price of a reply that repeats data, from level 5 on. A verdict cannot end such a reply, because
// the meter must ask for the verdict as soon as it cannot hold the reply back any more. If mayRepeat returns false, it
// has replied with an error.
func mayRepeat(c *Call, price int) bool {
	if price > repeatedPriceMax && c.applying && c.e.entry.level >= 5 {
		c.Err(errRepeatedReply)
		return false
	}
	return true
}

// isUnpriced reports whether prices at most decide if the call, a read, may finish on the event loop. Such prices may
// follow the real work, since no result depends on them.
func isUnpriced(c *Call) bool { return !c.applying && !c.inScript && !c.metered }

// tally prices work whose amount shows only while the handler does it. The steps must follow from the arguments and
// the logical state alone.
type tally struct {
	c       *Call
	total   int // steps so far
	unpaid  int
	stopped bool // the handler must return without a reply, as after affords
}

// newTally returns an empty tally for a call.
func newTally(c *Call) tally { return tally{c: c} }

// add counts steps, and reports whether the handler may continue. REQUIRES: as for affords.
func (t *tally) add(steps int) bool {
	t.c.did(steps) // first, because affords may end the command after the work for these steps
	t.total, t.unpaid = t.total+steps, t.unpaid+steps
	switch {
	case t.stopped:
		return false
	case t.c.budget > 0:
		t.stopped = !affords(t.c, t.total)
	case t.unpaid >= priceMin:
		t.stopped, t.unpaid = !affords(t.c, t.unpaid), 0
	}
	return !t.stopped
}

// addRepeatedly states the same prices as n calls of Add, in fewer calls.
func (t *tally) addRepeatedly(steps, n int) bool {
	for n > 0 {
		some := min(n, max((priceMin-t.unpaid+steps-1)/steps, 1))
		if n -= some; !t.add(some * steps) {
			return false
		}
	}
	return true
}

// resultSize prices the memory of a result that a write builds aside, while the result grows. An estimate in advance
// would refuse the intersection of two large sets even if it is empty.
type resultSize struct {
	c              *Call // nil: nothing is priced, because the command only reads
	bytes, checked int
	refused        bool // the reply is -OOM, and the handler must return
}

// newResultSize returns an empty account of the result of a write.
func newResultSize(c *Call) resultSize { return resultSize{c: c} }

// isPriced reports whether g belongs to a write. The zero value prices nothing.
func (g *resultSize) isPriced() bool { return g.c != nil }

// growthStep is how many bytes a result may grow between two checks.
const growthStep = 256 << 10

// add counts bytes that the result is about to take, and reports whether the handler may continue.
func (g *resultSize) add(bytes int) bool {
	if g.bytes += bytes; g.bytes-g.checked >= growthStep {
		return g.fits()
	}
	return !g.refused
}

// fits reports whether all bytes so far fit. REQUIRES: as for Call.fits.
func (g *resultSize) fits() bool {
	if !g.refused && g.c != nil {
		g.refused, g.checked = !g.c.fits(g.bytes), g.bytes
	}
	return !g.refused
}

// growsString prices a write that extends a string with zeros. If it returns false, the handler must return.
func growsString(c *Call, size, newSize int) bool {
	more := newSize - size
	return more < growthMin || affords(c, more/bytesPerStep) && c.fits(more)
}

// extendsString is for the rows of such writes: it reports whether the string at the first argument is much shorter
// than newSize.
func extendsString(c *Call, newSize int64) bool {
	if rec, found := c.peek(c.Args[1]); found {
		newSize -= int64(rec.Size())
	}
	return newSize >= growthMin
}

// changeSize returns how many of the n elements that a command removes from a key go in one change, and the steps for
// that change. They are fewer than changeMax if they are large.
func changeSize(rec record, n int) (some, steps int) {
	if n == 1 {
		return 1, 1
	}
	const bytesMax = 1 << 20
	size := rec.Size() / value.Len(rec)
	some = min(n, changeMax, 1+bytesMax/(1+size))
	return some, some * stepsFor(size)
}

// anyOf is slices.ContainsFunc for a lookup of each argument, which counts its steps.
func anyOf(c *Call, args [][]byte, f func(arg []byte) bool) bool {
	return slices.ContainsFunc(args, func(arg []byte) bool {
		c.did(stepsFor(len(arg)))
		return f(arg)
	})
}

// countedRand is the randomness of a call for picking elements. Each draw counts as a step.
type countedRand struct{ c *Call }

// Uint64N implements value.Rand.
func (r countedRand) Uint64N(n uint64) uint64 {
	r.c.did(1)
	return r.c.Rand().Uint64N(n)
}

// IsMetered reports whether prices of work or memory have any effect on the call. If not, a handler can skip
// computing an expensive price.
func IsMetered(c *Call) bool { return c.e.meter.on || c.e.memory.active }

// MemoryLeft returns the bytes between the accounted memory of the keys and the ceiling of the memory limit.
// isLimited is false if there is no limit. Indexes are left out, because counting them could suspend the entry.
func MemoryLeft(c *Call) (bytes int, isLimited bool) {
	if c.e.entry.limit.Bytes == 0 {
		return 0, false
	}
	return c.e.entry.limit.Ceiling() - c.e.data.memoryUsed(), true
}
