package search

import (
	"bytes"
	"iter"
	"slices"
)

// isLarge is the span code of a string that is stored separately. A span locates a string in a stringPage, and is
// encoded as position*256 + code. Code 0 means no string. With isLarge, the position indexes stringPage.large. Any
// other code is the string's length plus 1, and the position is an offset in stringPage.data.
const isLarge = 255

// stringColumn is a sparse column that maps document numbers to byte strings. The bytes that get returns are never
// modified.
type stringColumn struct {
	pages pages[stringPage]
	bytes int64 // the lengths of all strings
	count int64
}

type stringPage struct {
	spans cells[uint32]
	data  []byte // the short strings; append-only, because frozen copies share the array
	large [][]byte

	least, greatest     []byte
	largeMade           epoch
	garbage             int32 // bytes of data that no span names
	count               uint16
	leastAt, greatestAt uint8
}

func (c *stringColumn) get(doc uint32) (s []byte, ok bool) {
	if p := c.pages.read(doc / pageSize); p != nil {
		return p.get(doc)
	}
	return nil, false
}

func (p *stringPage) get(doc uint32) (s []byte, ok bool) {
	switch span := p.spans.get(doc); span % 256 {
	case 0:
		return nil, false
	case isLarge:
		return slices.Clip(p.large[span/256]), true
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
	if len(s)+1 >= isLarge {
		s = bytes.Clone(s)
	}
	c.add(now, doc, s)
}

// add stores s for a document that has no string yet. A large s is retained without being copied.
func (c *stringColumn) add(now epoch, doc uint32, s []byte) {
	p := c.pages.write(now, doc/pageSize)
	p.count++
	if len(s)+1 >= isLarge {
		p.spans.set(now, doc, uint32(len(p.large)*256+isLarge))
		p.large = append(p.ownLarge(now), s)
	} else {
		if len(p.data)+len(s) > cap(p.data) || p.count == pageSize && p.garbage == 0 {
			p.compact(now, len(s))
		}
		p.spans.set(now, doc, uint32(len(p.data)*256+len(s)+1))
		p.data = append(p.data, s...)
	}
	c.bytes, c.count = c.bytes+int64(len(s)), c.count+1
	p.widen(doc, p.count == 1)
}

// extend appends tail to a document's string, in amortized time independent of the string's length. Afterwards the
// page's least and greatest strings are no longer valid bounds.
func (c *stringColumn) extend(now epoch, doc uint32, tail []byte) {
	old, _ := c.get(doc)
	if len(old)+1 < isLarge {
		c.set(now, doc, append(old, tail...))
		return
	}
	p := c.pages.write(now, doc/pageSize)
	s := &p.ownLarge(now)[p.spans.get(doc)/256]
	if size := len(old) + len(tail); size > cap(*s) {
		*s = append(make([]byte, 0, size+size/8), old...)
	}
	*s = append(*s, tail...) // a frozen copy reads only what it had
	c.bytes += int64(len(tail))
	p.findBounds()
}

// move gives the string of a document, if it has one, to a document that has none.
func (c *stringColumn) move(now epoch, from, to uint32) {
	if s, ok := c.get(from); ok {
		c.add(now, to, s)
		c.remove(now, from)
	}
}

// remove deletes the string of doc, if there is one, and compacts a page that wastes too much memory.
func (c *stringColumn) remove(now epoch, doc uint32) {
	old, ok := c.get(doc)
	if !ok {
		return
	}

	c.bytes, c.count = c.bytes-int64(len(old)), c.count-1
	if c.pages.read(doc/pageSize).count == 1 {
		c.pages.drop(now, doc/pageSize)
		return
	}

	p := c.pages.write(now, doc/pageSize)
	// A span is position*256 + code. With the code isLarge, the position indexes p.large instead of p.data.
	span := p.spans.get(doc)
	p.spans.set(now, doc, 0)
	p.count--
	if span%256 == isLarge {
		p.removeLarge(now, span/256)
	} else {
		p.garbage += int32(len(old))
	}

	if uint8(doc) == p.leastAt || uint8(doc) == p.greatestAt {
		p.measure()
	}
	if live := len(p.data) - int(p.garbage); cap(p.data) > live+live/2+64 {
		p.compact(now, 0)
	}
}

// measure recomputes the least and the greatest string of the page.
func (p *stringPage) measure() {
	isFirst := true
	for i, span := range p.spans.items {
		if span != 0 {
			p.widen(uint32(i), isFirst)
			isFirst = false
		}
	}
}

// widen makes the bounds include the string of a document.
func (p *stringPage) widen(doc uint32, isFirst bool) {
	s, _ := p.get(doc)
	isGreatest := isFirst || bytes.Compare(s, p.greatest) > 0
	if isGreatest {
		p.greatest, p.greatestAt = s, uint8(doc)
	}
	if isFirst || !isGreatest && bytes.Compare(s, p.least) < 0 {
		p.least, p.leastAt = s, uint8(doc)
	}
}

// findBounds refreshes the slices p.least and p.greatest after strings have moved, so that the old array can be
// garbage collected.
func (p *stringPage) findBounds() {
	p.least, _ = p.get(uint32(p.leastAt))
	p.greatest, _ = p.get(uint32(p.greatestAt))
}

// ownLarge returns the list of large strings, to be changed.
func (p *stringPage) ownLarge(now epoch) [][]byte {
	if p.largeMade != now {
		p.largeMade, p.large = now, slices.Clone(p.large)
	}
	return p.large
}

// removeLarge takes a string out of the list of large ones. REQUIRES: the spans have been changed in this epoch.
func (p *stringPage) removeLarge(now epoch, at uint32) {
	last := uint32(len(p.ownLarge(now)) - 1)
	if at != last {
		p.large[at] = p.large[last]
		p.spans.items[slices.Index(p.spans.items, last*256+isLarge)] = at*256 + isLarge
	}
	p.large[last] = nil
	p.large = trimmed(p.large, func(s []byte) bool { return s == nil })
}

// compact copies the live strings to a new array with room for extra more bytes. It adds 25% spare capacity, except
// for a page that has just become full, which may never change again.
func (p *stringPage) compact(now epoch, extra int) {
	size := len(p.data) - int(p.garbage) + extra
	if p.count < pageSize || p.garbage > 0 {
		size += size / 4
	}
	data := slices.Grow([]byte{}, size)
	if p.garbage == 0 {
		data = append(data, p.data...)
	} else {
		if p.spans.made != now {
			// A frozen copy may share the spans of an earlier epoch, so the spans are copied first.
			p.spans.resize(now, len(p.spans.items))
		}
		// A span is offset*256 + code. Only the offset changes, and large strings are not in p.data.
		for i, span := range p.spans.items {
			if span != 0 && span%256 != isLarge {
				s, _ := p.get(uint32(i))
				p.spans.items[i] = uint32(len(data)*256) + span%256
				data = append(data, s...)
			}
		}
	}
	p.data, p.garbage = data, 0
	p.findBounds()
}
