package words

import "slices"

// epoch counts the freezes of an index. A piece of an earlier epoch is shared with a frozen copy, and is copied
// before it changes.
type epoch uint64

const pageSize = 64

// pages is an array that grows as needed, and is copied on write page by page.
type pages[T any] struct {
	list  []*page[T]
	epoch epoch
}

type page[T any] struct {
	items [pageSize]T
	epoch epoch
}

// get returns the item, which must not be changed, or nil if its page was never written.
func (p *pages[T]) get(i uint32) *T {
	if n := int(i / pageSize); n < len(p.list) && p.list[n] != nil {
		return &p.list[n].items[i%pageSize]
	}
	return nil
}

// edit returns the item for a change.
func (p *pages[T]) edit(i uint32, now epoch) *T {
	if p.epoch != now {
		p.list, p.epoch = slices.Clone(p.list), now
	}
	n := int(i / pageSize)
	if n >= len(p.list) {
		p.list = append(p.list, make([]*page[T], n+1-len(p.list))...)
	}
	if old := p.list[n]; old == nil {
		p.list[n] = &page[T]{epoch: now}
	} else if old.epoch != now {
		p.list[n] = &page[T]{items: old.items, epoch: now}
	}
	return &p.list[n].items[i%pageSize]
}
