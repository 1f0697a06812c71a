package search

import (
	"encoding/binary"
	"math"
	"math/bits"

	"github.com/laurocaetano/foxtail/engine/search/query"
)

// numberColumn has one or more numbers for some documents.
type numberColumn struct {
	pages pages[numberPage]
	more  stringColumn // the numbers after the first
	count int64        // of all numbers
}

type numberPage struct {
	// No number of the page lies outside of these. They may be wider than needed, until the page is measured again.
	least, greatest float64
	removals        int // since it was measured
	has, hasMore    pageMask
	first           [pageSize]float64
}

// pageMask has a bit for each document of a page.
type pageMask [pageWords]uint64

func (m *pageMask) has(i uint32) bool { return m[i%pageSize/64]&(1<<(i%64)) != 0 }
func (m *pageMask) add(i uint32)      { m[i%pageSize/64] |= 1 << (i % 64) }
func (m *pageMask) remove(i uint32)   { m[i%pageSize/64] &^= 1 << (i % 64) }
func (m *pageMask) isEmpty() bool     { return m[0]|m[1]|m[2]|m[3] == 0 }

func (c *numberColumn) first(doc uint32) (float64, bool) {
	if p := c.pages.read(doc / pageSize); p != nil && p.has.has(doc) {
		return p.first[doc%pageSize], true
	}
	return 0, false
}

// get appends the numbers of a document.
func (c *numberColumn) get(doc uint32, into []float64) []float64 {
	if first, ok := c.first(doc); ok {
		into = append(into, first)
		for more, _ := c.more.get(doc); len(more) > 0; more = more[8:] {
			into = append(into, numberAt(more))
		}
	}
	return into
}

func numberAt(b []byte) float64 { return math.Float64frombits(binary.LittleEndian.Uint64(b)) }

// set replaces the numbers of a document. With none, it removes the document.
func (c *numberColumn) set(now epoch, doc uint32, numbers []float64) {
	old, had := c.first(doc)
	oldMore, _ := c.more.get(doc)
	if len(numbers) == 0 && !had || had && isSame(old, oldMore, numbers) {
		return
	}
	p := c.pages.write(now, doc/pageSize)
	if had {
		c.count -= int64(1 + len(oldMore)/8)
		c.more.remove(now, doc)
		p.has.remove(doc)
		p.hasMore.remove(doc)
		p.removals++
	}
	if p.has.isEmpty() {
		if len(numbers) == 0 {
			c.pages.drop(now, doc/pageSize)
			return
		}
		p.least, p.greatest = numbers[0], numbers[0]
	}
	if len(numbers) > 0 {
		p.has.add(doc)
		p.first[doc%pageSize] = numbers[0]
	}
	if len(numbers) > 1 {
		more := make([]byte, 0, 8*len(numbers))
		for _, n := range numbers[1:] {
			more = binary.LittleEndian.AppendUint64(more, math.Float64bits(n))
		}
		p.hasMore.add(doc)
		c.more.set(now, doc, more)
	}
	for _, n := range numbers {
		p.widen(n)
	}
	c.count += int64(len(numbers))
	if p.removals >= 32 {
		c.measure(p, doc-doc%pageSize)
	}
}

func isSame(first float64, more []byte, numbers []float64) bool {
	if len(numbers) != 1+len(more)/8 || math.Float64bits(first) != math.Float64bits(numbers[0]) {
		return false
	}
	for i, n := range numbers[1:] {
		if binary.LittleEndian.Uint64(more[8*i:]) != math.Float64bits(n) {
			return false
		}
	}
	return true
}

func (p *numberPage) widen(n float64) {
	if n < p.least {
		p.least = n
	}
	if n > p.greatest {
		p.greatest = n
	}
}

// measure narrows the bounds of a page, unless its lists of numbers are so long that this would hold up a write.
func (c *numberColumn) measure(p *numberPage, firstDoc uint32) {
	p.removals = 0
	size := 0
	for doc := range ones(p.hasMore[:], firstDoc) {
		more, _ := c.more.get(doc)
		size += len(more)
	}
	if size > 64<<10 {
		return
	}
	p.least, p.greatest = math.Inf(1), math.Inf(-1)
	for i := range ones(p.has[:], 0) {
		p.widen(p.first[i])
	}
	for doc := range ones(p.hasMore[:], firstDoc) {
		for more, _ := c.more.get(doc); len(more) > 0; more = more[8:] {
			p.widen(numberAt(more))
		}
	}
}

// numberTest asks for numbers from low to high, both included, that fits accepts. fits may be nil.
type numberTest struct {
	low, high float64
	fits      func(float64) bool
}

func testOf(r query.Range) numberTest {
	t := numberTest{low: r.Min, high: r.Max}
	if r.ExcludesMin {
		t.low = math.Nextafter(r.Min, math.Inf(1))
	}
	if r.ExcludesMax {
		t.high = math.Nextafter(r.Max, math.Inf(-1))
	}
	if r.ExcludesMin && math.IsInf(r.Min, 1) || r.ExcludesMax && math.IsInf(r.Max, -1) {
		return numberTest{low: 1, high: 0}
	}
	return t
}

func (t *numberTest) passes(n float64) bool {
	return n >= t.low && n <= t.high && (t.fits == nil || t.fits(n))
}

// narrow leaves those documents of a page in the mask that have a number which passes. It returns its steps.
func (c *numberColumn) narrow(page uint32, mask *pageMask, t *numberTest) (steps int) {
	p := c.pages.read(page)
	if p == nil || p.greatest < t.low || p.least > t.high {
		*mask = pageMask{}
		return 1
	}
	isWithin := p.least >= t.low && p.greatest <= t.high
	for w := range mask {
		asked := mask[w] & p.has[w]
		found := asked
		if !isWithin {
			found = between((*[64]float64)(p.first[w*64:]), asked, t.low, t.high)
			steps += bits.OnesCount64(asked) / 2
		}
		if t.fits != nil {
			for i := range ones([]uint64{found}, 0) {
				if !t.fits(p.first[w*64+int(i)]) {
					found &^= 1 << i
				}
			}
		}
		for rest := asked &^ found & p.hasMore[w]; rest != 0; rest &= rest - 1 {
			i := bits.TrailingZeros64(rest)
			more, _ := c.more.get(page*pageSize + uint32(w*64+i))
			for steps += len(more) / 8; len(more) > 0; more = more[8:] {
				if t.passes(numberAt(more)) {
					found |= 1 << i
					break
				}
			}
		}
		mask[w] = found
	}
	return steps + 2
}

// between returns those of the asked bits whose numbers lie from low to high. No branch depends on a number, so the
// processor can fetch many of them at once.
func between(numbers *[64]float64, asked uint64, low, high float64) (found uint64) {
	for ; asked != 0; asked &= asked - 1 {
		i := bits.TrailingZeros64(asked) & 63
		found |= (bit(numbers[i] >= low) & bit(numbers[i] <= high)) << i
	}
	return found
}

func bit(b bool) uint64 {
	if b {
		return 1
	}
	return 0
}
