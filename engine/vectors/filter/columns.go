package filter

import "slices"

const (
	blockSlots = 64
	pageBlocks = 64
	pageSlots  = pageBlocks * blockSlots
)

// owner is an identity token for copy-on-write. A page, block or column with the same owner as its Columns is not
// shared, and may be modified in place. Readers ignore the token.
type owner struct{ _ byte }

// Columns stores the JSON attributes of a vector set's elements, by slot. The zero value is empty. Copy it only with
// Clone.
type Columns struct {
	owner *owner // nil: all is shared, also the array of pages
	pages []page
	totals
}

type page struct {
	owner  *owner
	blocks []*block // nil where no slot has attributes
}

// totals are sums over blocks.
type totals struct {
	texts        int
	textBytes    int64
	partialBytes int64 // the size of the texts with fields omitted from the columns
	columnBytes  int64
}

// Clone returns a copy, in constant time. One goroutine may read either while another changes the other.
func (c *Columns) Clone() Columns {
	if c.owner != nil {
		c.owner = nil
	}
	return *c
}

// Len returns how many slots have attributes.
func (c *Columns) Len() int { return c.texts }

// Bytes returns about how much memory the texts and their columns take.
func (c *Columns) Bytes() int64 { return int64(c.texts)*textBytes + c.textBytes + c.columnBytes }

// Get returns the attributes of a slot, or "".
func (c *Columns) Get(slot uint32) string {
	if p, i := int(slot/pageSlots), int(slot/blockSlots%pageBlocks); p < len(c.pages) && i < len(c.pages[p].blocks) {
		if b := c.pages[p].blocks[i]; b != nil && b.slots>>(slot%blockSlots)&1 != 0 {
			return b.text(int(slot % blockSlots))
		}
	}
	return ""
}

// Clear removes the attributes of a slot, if it has any.
func (c *Columns) Clear(slot uint32) { c.Set(slot, "") }

// Set replaces the attributes of a slot with json, which it retains and which need not be valid JSON. An empty string
// removes the attributes.
func (c *Columns) Set(slot uint32, json string) {
	if c.Get(slot) == json {
		return
	}
	at := c.ownBlock(slot)
	w := writer{block: *at, totals: &c.totals, place: int(slot % blockSlots), bit: 1 << (slot % blockSlots)}
	if w.block.slots&w.bit != 0 {
		w.remove()
	}
	if json != "" {
		w.add(json)
	}
	if w.block.slots == 0 {
		*at = nil
		c.columnBytes -= blockBytes
	}
}

// ownBlock returns the address of the pointer to slot's block, after creating or copying the block so that c may
// modify it.
func (c *Columns) ownBlock(slot uint32) **block {
	// This is copy-on-write at three levels: the list of pages, the page and the block. A part with another owner may
	// be shared with a clone.
	if c.owner == nil {
		c.owner, c.pages = new(owner), slices.Clone(c.pages)
	}

	c.pages = reaching(c.pages, int(slot/pageSlots))
	p := &c.pages[slot/pageSlots]
	if p.owner != c.owner {
		p.owner, p.blocks = c.owner, slices.Clone(p.blocks)
	}

	p.blocks = reaching(p.blocks, int(slot/blockSlots%pageBlocks))
	at := &p.blocks[slot/blockSlots%pageBlocks]
	if *at == nil {
		*at = &block{owner: c.owner}
		c.columnBytes += blockBytes
	} else if b := **at; b.owner != c.owner {
		b.owner = c.owner
		b.texts = slices.Clone(b.texts)
		b.fields = slices.Clone(b.fields)
		*at = new(b)
	}
	return at
}

// reaching returns s, extended with zero values if necessary so that i is a valid index.
func reaching[T any](s []T, i int) []T {
	if i < len(s) {
		return s
	}
	return append(s, make([]T, i+1-len(s))...)
}
