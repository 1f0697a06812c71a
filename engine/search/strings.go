package search

import (
	"bytes"
	"iter"
)

// A span is an offset in a page's data, times 256, and a length code: 0 for none, isLarge, or the length plus 1.
const isLarge = 255

// stringColumn has a run of bytes for some documents. What get returns never changes.
type stringColumn struct {
	pages pages[stringPage]
	bytes int64 // the lengths of all strings
}

type stringPage struct {
	least, greatest []byte
	data            []byte // only appended to: a frozen copy of the page shares it, and reads what it had then
	garbage         int    // bytes of data that no span names
	count           int
	spans           [pageSize]uint32
	large           *[pageSize][]byte
	largeMade       epoch
}

func (c *stringColumn) get(doc uint32) (s []byte, ok bool) {
	if p := c.pages.read(doc / pageSize); p != nil {
		return p.get(doc % pageSize)
	}
	return nil, false
}

func (p *stringPage) get(i uint32) (s []byte, ok bool) {
	switch span := p.spans[i%pageSize]; span % 256 {
	case 0:
		return nil, false
	case isLarge:
		return p.large[i%pageSize], true
	default:
		end := span/256 + span%256 - 1
		return p.data[span/256 : end : end], true
	}
}

// all yields the documents that have a string, in order.
func (c *stringColumn) all() iter.Seq2[uint32, []byte] {
	return func(yield func(uint32, []byte) bool) {
		for page := range uint32(c.pages.len()) {
			p := c.pages.read(page)
			for i := uint32(0); p != nil && i < pageSize; i++ {
				if s, ok := p.get(i); ok && !yield(page*pageSize+i, s) {
					return
				}
			}
		}
	}
}

func (c *stringColumn) set(now epoch, doc uint32, s []byte) {
	if old, ok := c.get(doc); ok && bytes.Equal(old, s) {
		return
	}
	c.remove(now, doc)
	p, i := c.pages.write(now, doc/pageSize), doc%pageSize
	if len(s)+1 >= isLarge {
		p.setLarge(now, i, bytes.Clone(s))
		p.spans[i] = isLarge
	} else {
		p.spans[i] = uint32(len(p.data)*256 + len(s) + 1)
		p.data = append(p.data, s...)
	}
	c.bytes += int64(len(s))
	if p.count++; p.count == pageSize && p.garbage == 0 {
		p.data = bytes.Clone(p.data) // the page has filled up, and may well stay as it is
		p.measure()
		return
	}
	kept, _ := p.get(i)
	p.widen(kept, p.count == 1)
}

func (c *stringColumn) remove(now epoch, doc uint32) {
	old, ok := c.get(doc)
	if !ok {
		return
	}
	c.bytes -= int64(len(old))
	if c.pages.read(doc/pageSize).count == 1 {
		c.pages.drop(now, doc/pageSize)
		return
	}
	p, i := c.pages.write(now, doc/pageSize), doc%pageSize
	if p.spans[i] == isLarge {
		p.setLarge(now, i, nil)
	} else {
		p.garbage += len(old)
	}
	p.spans[i] = 0
	p.count--
	if p.garbage > len(p.data)/3+256 {
		p.compact()
		p.measure()
	} else if bytes.Equal(old, p.least) || bytes.Equal(old, p.greatest) {
		p.measure()
	}
}

// measure finds the bounds anew. They then point into the present data, and keep no older array alive.
func (p *stringPage) measure() {
	isFirst := true
	for i := range uint32(pageSize) {
		if s, ok := p.get(i); ok {
			p.widen(s, isFirst)
			isFirst = false
		}
	}
}

func (p *stringPage) widen(s []byte, isFirst bool) {
	if isFirst {
		p.least, p.greatest = s, s
	} else if bytes.Compare(s, p.greatest) > 0 {
		p.greatest = s
	} else if bytes.Compare(s, p.least) < 0 {
		p.least = s
	}
}

func (p *stringPage) setLarge(now epoch, i uint32, s []byte) {
	if p.large == nil {
		p.large = new([pageSize][]byte)
	} else if p.largeMade != now {
		p.large = new(*p.large)
	}
	p.largeMade, p.large[i] = now, s
}

func (p *stringPage) compact() {
	data := make([]byte, 0, len(p.data)-p.garbage+256)
	for i, span := range p.spans {
		if span != 0 && span != isLarge {
			s, _ := p.get(uint32(i))
			p.spans[i] = uint32(len(data)*256) + span%256
			data = append(data, s...)
		}
	}
	p.data, p.garbage = data, 0
}
