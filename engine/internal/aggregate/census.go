package aggregate

import (
	"math"
	"slices"

	"github.com/zeebo/xxh3"
)

// The first page of a Cursor reports the total, which excludes the rows within MAX or LIMIT that a later FILTER drops.
// That count depends on which rows are within the limit, but not on their order. The Cursor therefore selects the rows
// without sorting them, by the method of Floyd and Rivest. The first scan takes a sample, which yields two rows that
// closely enclose the limit. The rows between these two are called the band. A second scan counts the rows before the
// band, and keeps only the rows in the band. The sample affects only the cost, and never the count.

// outcome is the effect of a pipeline's last stage on a row.
type outcome uint8

const (
	rowUnknown outcome = iota // The stage was not evaluated, or has failed.
	rowPassed
	rowDropped
	outcomes // outcomes is the number of different outcomes.
)

// tally counts rows by their outcome.
type tally [outcomes]int

func (t tally) rows() int { return t[rowUnknown] + t[rowPassed] + t[rowDropped] }

// census counts, during one scan, how many rows a FILTER passes and how many it drops. It also keeps a sample of the
// rows in the band, which is the range of the sort order in which the last row within the limit is expected.
type census struct {
	// The band has the rows that sort after low, up to and including high. A nil bound leaves that side open.
	low, high *Row
	// limit is the number of leading rows whose outcomes are wanted.
	limit int
	// isFirst is true for a cursor's first scan. That scan keeps only a small sample, and evaluates rows only while
	// all of them may still be within the limit.
	isFirst bool
	room    int // room is the memory limit of the sample, in bytes.

	isOverLimit    bool  // isOverLimit is true once the scan is expected to have more than limit rows.
	before, inside tally // These fields count the rows before the band and in the band.
	// sample has the references of about one in 2^thinning rows of the band, and bytes is their memory.
	sample          []*Row
	thinning, bytes int
}

func (c *census) evaluates() bool { return !c.isFirst || !c.isOverLimit }

// add counts a row of the scan that fills w. ref is the row's reference.
func (c *census) add(w *window, ref, row *Row) {
	// The band (c.low, c.high] is the range of the sort order in which the limit is expected. Rows before the band are
	// only counted, rows in the band are also sampled, and later rows are ignored.
	counts := &c.inside
	if c.low != nil && w.compare(ref, c.low) <= 0 {
		counts = &c.before
	} else if c.high != nil && w.compare(ref, c.high) > 0 {
		return
	}

	ref.outcome = rowUnknown
	if c.evaluates() {
		ref.outcome = w.run.tryLastStage(row)
		c.isOverLimit = c.inside.rows() >= c.limit
	}
	counts[ref.outcome]++
	if counts == &c.inside {
		c.offer(w.meter, ref)
	}
}

func (c *census) isSampled(m *meter, ref *Row) bool {
	return m.spend(1+len(ref.Key)/(4*unitBytes)) && c.thinning < 64 && xxh3.Hash(ref.Key)&(1<<c.thinning-1) == 0
}

// offer copies ref into the sample if the hash of its key selects the row.
func (c *census) offer(m *meter, ref *Row) {
	if !c.isSampled(m, ref) {
		return
	}
	ref = ref.clone()
	m.spend(unitsPerStep + ref.size()/unitBytes)
	c.sample, c.bytes = append(c.sample, ref), c.bytes+ref.size()
	// A larger sample yields a narrower band. The first sample has at most 8 times the square root of the number of
	// rows, so that both the sample and the band stay small.
	for c.bytes > c.room || c.isFirst && len(c.sample)*len(c.sample)/64 > c.inside.rows() {
		c.thin(m, c.thinning+1)
	}
}

// thin lowers the sampling rate to at most one in 2^thinning rows, and removes the rows that are no longer selected.
func (c *census) thin(m *meter, thinning int) {
	c.thinning = max(c.thinning, thinning)
	c.sample = slices.DeleteFunc(c.sample, func(ref *Row) bool {
		isSampled := c.isSampled(m, ref)
		if !isSampled {
			c.bytes -= ref.size()
		}
		return !isSampled
	})
}

// leading counts the outcomes of the first n rows in sort order. If c lacks the data for an exact count, t is invalid,
// and next is an empty census with an adjusted band, which another scan must fill. Otherwise next is nil.
func (c *census) leading(order *sorter, n int) (t tally, next *census) {
	next = &census{low: c.low, high: c.high, limit: n, room: c.room}
	// The band is the sampled range (low, high] of the sort order. wanted is the number of rows needed from the band.
	t, wanted := c.before, n-c.before.rows()
	switch rows := c.inside.rows(); {
	case wanted < 0: // The previous sample was misleading, so the band has missed the limit.
		next.low, next.high = nil, c.low
	case wanted > rows:
		next.low, next.high = c.high, nil
	case wanted == rows:
		for o := range t {
			t[o] += c.inside[o]
		}
	case wanted > 0:
		order.sort(c.sample)
		if len(c.sample) == rows {
			for _, ref := range c.sample[:wanted] {
				t[ref.outcome]++
			}
		}

		// The limit's position in the sample has a binomial distribution. The margin is three standard deviations.
		at := wanted * len(c.sample) / rows
		margin := 4 + int(math.Sqrt(float64(9*at*(rows-wanted)/rows)))
		if at >= margin {
			next.low = c.sample[at-margin]
		}
		if at+margin < len(c.sample) {
			next.high = c.sample[at+margin]
		}
	}

	// The first scan may have skipped the evaluation of a row. In a later scan, rowUnknown always means an error, so
	// another scan would not help.
	if t.rows() == n && (t[rowUnknown] == 0 || !c.isFirst) {
		return t, nil
	}
	return t, next
}

// countLeading returns the outcomes of the first n rows in sort order. w is the window of the cursor's first scan.
// isKnown is false if a few further scans do not suffice, as when the sort values are too long for a useful sample.
func (page Page) countLeading(w *window, n int) (t tally, isKnown bool, err error) {
	const scansMax = 4
	for scans := 0; ; scans++ {
		t, next := w.census.leading(&w.sorter, n)
		if next == nil || w.err != nil || scans == scansMax {
			return t, next == nil, w.err
		}
		if w, err = page.scanWindow(nil, 0, next); err != nil {
			return t, false, err
		}
	}
}

// tryLastStage evaluates the pipeline's last stage for the row that a scan is adding.
func (r *Run) tryLastStage(row *Row) outcome {
	l := &r.loader
	if len(r.p.lateInputs) > 0 {
		// The late fields need another buffer, because the row still refers to the texts of the early fields.
		earlyTexts := l.texts
		l.texts, r.taken = r.lateTexts, 0
		err := l.load(r.p.lateInputs, late, row, r.stored)
		l.texts, r.lateTexts = earlyTexts, l.texts
		if err != nil {
			return rowUnknown
		}
	}
	switch passes, err := r.evaluate(r.p.stages[1], row); {
	case err != nil:
		return rowUnknown
	case passes:
		return rowPassed
	}
	return rowDropped
}

// appendQuestion encodes the parameters of c for readCensus on another shard.
func (c *census) appendQuestion(dst []byte) []byte {
	dst = appendBool(appendInt(appendInt(dst, c.limit), c.room), c.isFirst)
	return appendOptional(appendOptional(dst, c.low), c.high)
}

func (p *Pipeline) readCensus(in *reader) *census {
	return &census{
		limit: readInt(in), room: min(readInt(in), windowAnswerBytes), isFirst: in.Byte() != 0,
		low: p.readOptional(in), high: p.readOptional(in),
	}
}

// appendAnswer encodes the counts and the sample of c for merge on the cursor's shard.
func (c *census) appendAnswer(dst []byte) []byte {
	for o := range outcomes {
		dst = appendInt(appendInt(dst, c.before[o]), c.inside[o])
	}
	dst = appendInt(append(dst, byte(c.thinning)), len(c.sample))
	for _, ref := range c.sample {
		dst = append(appendReference(dst, ref), byte(ref.outcome))
	}
	return dst
}

func (c *census) merge(r *Run, in *reader) {
	for o := range outcomes {
		c.before[o] += readInt(in)
		c.inside[o] += readInt(in)
	}
	c.thin(&r.meter, int(in.Byte())) // The rows of all shards must have the same chance to be in the sample.
	for n := in.Count(1); n > 0 && !in.Failed && r.spend(unitsPerStep); n-- {
		ref := r.p.readReference(in)
		if ref.outcome = outcome(in.Byte()); ref.outcome >= outcomes || c.inside.rows() <= 0 {
			in.Failed = true
			return
		}
		c.offer(&r.meter, ref)
	}
}
