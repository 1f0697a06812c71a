package search

import "slices"

const (
	pageBits   = 8
	pageSize   = 1 << pageBits // documents in a page of a column
	pageWords  = pageSize / 64
	blockBits  = 16
	blockSize  = 1 << blockBits // documents in a block of a set
	blockWords = blockSize / 64
	blockPages = blockSize / pageSize
)

// epoch counts the freezes of an index, from 1. A piece that was made in an earlier epoch may be part of a frozen
// copy, so it is copied before it is changed.
type epoch uint64

// pages is an array of pages that is copied on write. A copy of the struct keeps its content if all later writes
// to the original name a later epoch. Pages stand on shelves, so that no write copies a long list of them.
type pages[T any] struct {
	made    epoch
	shelves []shelf[T]
}

type shelf[T any] struct {
	made  epoch
	slots []slot[T]
}

type slot[T any] struct {
	made  epoch
	page  *T
	count int // for the owner of the page. In the page itself, it would spoil a size that the allocator likes
}

// read returns page n, or nil.
func (p *pages[T]) read(n uint32) *T {
	if i := int(n / blockPages); i < len(p.shelves) {
		if slots, j := p.shelves[i].slots, int(n%blockPages); j < len(slots) {
			return slots[j].page
		}
	}
	return nil
}

// len returns a number that all pages are below.
func (p *pages[T]) len() int { return len(p.shelves) * blockPages }

// write returns page n to be changed. A new page is zero.
func (p *pages[T]) write(now epoch, n uint32) *T { return p.slot(now, n).write(now) }

func (s *slot[T]) write(now epoch) *T {
	if s.made != now {
		page := new(T)
		if s.page != nil {
			*page = *s.page
		}
		s.made, s.page = now, page
	}
	return s.page
}

func (p *pages[T]) drop(now epoch, n uint32) { *p.slot(now, n) = slot[T]{} }

func (p *pages[T]) slot(now epoch, n uint32) *slot[T] {
	if p.made != now {
		p.made, p.shelves = now, slices.Clone(p.shelves)
	}
	i, j := int(n/blockPages), int(n%blockPages)
	for len(p.shelves) <= i {
		p.shelves = append(p.shelves, shelf[T]{})
	}
	s := &p.shelves[i]
	if s.made != now {
		s.made, s.slots = now, slices.Clone(s.slots)
	}
	for len(s.slots) <= j {
		s.slots = append(s.slots, slot[T]{})
	}
	return &s.slots[j]
}

// array has a T for each number. Those that were never set are zero, and take no memory in a page of their own.
type array[T comparable] struct{ pages pages[[pageSize]T] }

func (a *array[T]) get(n uint32) (item T) {
	if p := a.pages.read(n / pageSize); p != nil {
		return p[n%pageSize]
	}
	return item
}

func (a *array[T]) set(now epoch, n uint32, item T) {
	var zero T
	old := a.get(n)
	if old == item {
		return
	}
	s := a.pages.slot(now, n/pageSize)
	s.write(now)[n%pageSize] = item
	if old == zero {
		s.count++
	} else if item == zero {
		if s.count--; s.count == 0 {
			a.pages.drop(now, n/pageSize)
		}
	}
}
