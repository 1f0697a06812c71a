package search

import (
	"encoding/binary"
	"math"
)

// numberColumn is a sparse column that maps a document number to one or more float64 values.
type numberColumn struct {
	pages   pages[numberPage]
	more    stringColumn // each document's values after its first, packed as 8 bytes each
	count   int64        // the total number of values
	spare   []numberPage // preallocated adjacent pages; see writable
	spareAt uint32       // the page for which spare was made

	// few has the first numbers while there are no pages, so that a small index does not pay for a whole one.
	few cells[ordinal]
}

// A numberColumn switches from a small array to pages when a document numbered maxFewNumbers or higher gets a value.
// It switches back when only documents numbered below minPaged have values.
const (
	maxFewNumbers = 128
	minPaged      = 96
)

// maxSpare is how many pages of numbers are allocated together.
const maxSpare = 32

type numberPage struct {
	// least and greatest bound all values of the page. The bounds may be loose until measure recomputes them.
	least, greatest float64
	has, hasMore    pageMask
	removals        int               // the removals since measure last ran on the page
	first           [pageSize]ordinal // each document's first value, or 0 (below all values) for none
}

// ordinal is an order-preserving integer encoding of a float64, so a range check needs only one subtraction.
type ordinal uint64

func ordinalOf(n float64) ordinal {
	if n <= 0 {
		return ordinal(1<<63 - math.Float64bits(math.Abs(n))) // also for -0, which is equal to 0
	}
	return ordinal(1<<63 + math.Float64bits(n))
}

func (o ordinal) number() float64 {
	if o < 1<<63 {
		return -math.Float64frombits(uint64(1<<63 - o))
	}
	return math.Float64frombits(uint64(o - 1<<63))
}

// pageMask has a bit for each document of a page.
type pageMask [pageWords]uint64

func (m *pageMask) has(i uint32) bool { return m[i%pageSize/64]&(1<<(i%64)) != 0 }
func (m *pageMask) add(i uint32)      { m[i%pageSize/64] |= 1 << (i % 64) }
func (m *pageMask) remove(i uint32)   { m[i%pageSize/64] &^= 1 << (i % 64) }
func (m *pageMask) isEmpty() bool     { return m[0]|m[1]|m[2]|m[3] == 0 }

func (c *numberColumn) first(doc uint32) (float64, bool) {
	var o ordinal
	if p := c.pages.read(doc / pageSize); p != nil {
		o = p.first[doc%pageSize]
	} else if doc < pageSize {
		o = c.few.get(doc)
	}
	if o == 0 {
		return 0, false
	}
	return o.number(), true
}

// page returns page n, which must not be changed, or nil.
func (c *numberColumn) page(n uint32) *numberPage {
	if n > 0 || c.few.items == nil {
		return c.pages.read(n)
	}
	return c.pageOfFew()
}

// pageOfFew returns a new page with the numbers of a column that has no pages.
func (c *numberColumn) pageOfFew() *numberPage {
	p := &numberPage{least: math.Inf(1), greatest: math.Inf(-1)}
	for i, o := range c.few.items {
		p.first[i] = o
		if o != 0 {
			p.has.add(uint32(i))
			p.widen(o.number())
		}
		if _, hasMore := c.more.get(uint32(i)); hasMore {
			p.hasMore.add(uint32(i))
			p.least, p.greatest = math.Inf(-1), math.Inf(1) // to read all lists could take long
		}
	}
	return p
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

// writable returns page n for modification. New pages of a large column are allocated contiguously, because a range
// query that reads a few values from each page spends most of its time on TLB misses.
func (c *numberColumn) writable(now epoch, n uint32) *numberPage {
	s := c.pages.slot(now, n)
	if s.page == nil && n >= maxSpare && c.count >= maxSpare*pageSize {
		if len(c.spare) == 0 {
			c.spare, c.spareAt = make([]numberPage, min(maxSpare, n/8)), n
		}
		s.made, s.page, c.spare = now, &c.spare[0], c.spare[1:]
	}
	return s.write(now)
}

// set replaces the numbers of a document. With none, it removes the document.
func (c *numberColumn) set(now epoch, doc uint32, numbers []float64) {
	// A document's first number is stored on its own. c.more holds any further numbers, as 8 bytes each.
	old, had := c.first(doc)
	oldMore, _ := c.more.get(doc)
	if !had && len(numbers) == 0 {
		return
	}
	if had && isSame(old, oldMore, numbers) {
		return
	}

	c.count += int64(len(numbers))
	if had {
		c.count -= int64(1 + len(oldMore)/8)
		c.more.remove(now, doc)
	}
	if len(numbers) > 1 {
		c.more.add(now, doc, packNumbers(numbers[1:]))
	}

	// A small column keeps its first numbers in c.few, which becomes page 0 once the column outgrows that form.
	if c.pages.len() == 0 && doc < maxFewNumbers {
		c.setFew(now, doc, numbers)
		return
	}

	if c.few.items != nil {
		*c.pages.slot(now, 0), c.few = slot[numberPage]{now, c.pageOfFew()}, cells[ordinal]{}
	}
	c.setPaged(now, doc, numbers, had)
	if len(numbers) == 0 {
		c.shrink(now)
	}
}

func packNumbers(numbers []float64) []byte {
	packed := make([]byte, 0, 8*len(numbers))
	for _, n := range numbers {
		packed = binary.LittleEndian.AppendUint64(packed, math.Float64bits(n))
	}
	return packed
}

func (c *numberColumn) setFew(now epoch, doc uint32, numbers []float64) {
	switch {
	case len(numbers) > 0:
		c.few.set(now, doc, ordinalOf(numbers[0]))
	case c.count == 0:
		c.few = cells[ordinal]{}
	default:
		c.few.set(now, doc, 0)
	}
}

// setPaged stores the first of numbers in doc's page and updates the page's bounds. With no numbers, it removes doc.
// had says whether doc had a number before.
func (c *numberColumn) setPaged(now epoch, doc uint32, numbers []float64, had bool) {
	p := c.writable(now, doc/pageSize)
	if had {
		p.first[doc%pageSize] = 0
		p.has.remove(doc)
		p.hasMore.remove(doc)
		p.removals++
	}

	if p.has.isEmpty() {
		if len(numbers) == 0 {
			c.pages.drop(now, doc/pageSize)
			if doc/pageSize < c.spareAt/2 {
				// The preallocated pages were sized for a much larger column.
				c.spare = nil
			}
			return
		}
		p.least, p.greatest = numbers[0], numbers[0]
	}

	if len(numbers) > 0 {
		p.has.add(doc)
		p.first[doc%pageSize] = ordinalOf(numbers[0])
	}
	if len(numbers) > 1 {
		p.hasMore.add(doc)
	}

	for _, n := range numbers {
		p.widen(n)
	}
	if p.removals >= 32 {
		// Removals leave the bounds too wide, so the bounds are recomputed from time to time.
		c.measure(p, doc-doc%pageSize)
	}
}

// shrink converts a single-page column back to a small array if only documents numbered below minPaged have values.
func (c *numberColumn) shrink(now epoch) {
	if c.pages.len() != blockPages || c.pages.at(1) != nil {
		return
	}
	if p := c.pages.read(0); p.has[minPaged/64]>>(minPaged%64)|p.has[2]|p.has[3] == 0 {
		for doc := range ones(p.has[:], 0) {
			c.few.set(now, doc, p.first[doc])
		}
		c.pages.drop(now, 0)
	}
}

// extend appends to the numbers of a document.
func (c *numberColumn) extend(now epoch, doc uint32, numbers []float64) {
	if len(numbers) == 0 {
		return
	}
	if _, had := c.first(doc); !had {
		c.set(now, doc, numbers)
		return
	}
	c.more.extend(now, doc, packNumbers(numbers))
	c.count += int64(len(numbers))
	if c.few.items == nil {
		// Only the paged form has bounds and masks to maintain.
		p := c.writable(now, doc/pageSize)
		p.hasMore.add(doc)
		for _, n := range numbers {
			p.widen(n)
		}
	}
}

// move transfers the values of a document to another document number, which must have no values.
func (c *numberColumn) move(now epoch, from, to uint32) {
	var room [4]float64
	c.set(now, to, c.get(from, room[:0]))
	c.set(now, from, nil)
}

func isSame(first float64, more []byte, numbers []float64) bool {
	if len(numbers) != 1+len(more)/8 || first != numbers[0] {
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

// measure recomputes the minimum and maximum of page p. It keeps the old bounds if the page has so many values that
// reading them would delay a write.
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
		p.widen(p.first[i].number())
	}
	for doc := range ones(p.hasMore[:], firstDoc) {
		for more, _ := c.more.get(doc); len(more) > 0; more = more[8:] {
			p.widen(numberAt(more))
		}
	}
}
