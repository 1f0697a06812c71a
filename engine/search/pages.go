package search

import (
	"math/bits"
	"slices"
)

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
type epoch = uint64

// shelves is a two-level copy-on-write array with one slot per page. A copy of the struct is a stable snapshot,
// provided that all later writes to the original use a later epoch. Slots are grouped into shelves of blockPages
// slots, so that no write has to copy a long slice.
type shelves[S interface{ isEmpty() bool }] struct {
	made epoch
	list []shelf[S]
}

type shelf[S any] struct {
	made  epoch
	slots []S
}

// at returns slot n, which must not be changed, or nil.
func (p *shelves[S]) at(n uint32) *S {
	if i := int(n / blockPages); i < len(p.list) {
		if slots, j := p.list[i].slots, int(n%blockPages); j < len(slots) {
			return &slots[j]
		}
	}
	return nil
}

// len returns an exclusive upper bound on the page numbers in use.
func (p *shelves[S]) len() int { return len(p.list) * blockPages }

// slot returns slot n for modification. It first copies any containing slice that dates from an earlier epoch.
func (p *shelves[S]) slot(now epoch, n uint32) *S {
	if p.made != now {
		p.made, p.list = now, slices.Clone(p.list)
	}
	i, j := int(n/blockPages), int(n%blockPages)
	for len(p.list) <= i {
		p.list = append(p.list, shelf[S]{})
	}
	s := &p.list[i]
	if s.made != now {
		s.made, s.slots = now, slices.Clone(s.slots)
	}
	for len(s.slots) <= j {
		s.slots = append(s.slots, *new(S))
	}
	return &s.slots[j]
}

// drop empties slot n, and frees the empty slots and shelves at the ends of their lists.
func (p *shelves[S]) drop(now epoch, n uint32) {
	*p.slot(now, n) = *new(S)
	s := &p.list[n/blockPages]
	s.slots = trimmed(s.slots, S.isEmpty)
	p.list = trimmed(p.list, func(s shelf[S]) bool { return s.slots == nil })
}

// trimmed returns a list without the empty items at its end, and with no more than twice the room that it needs.
func trimmed[T any](list []T, isEmpty func(T) bool) []T {
	for len(list) > 0 && isEmpty(list[len(list)-1]) {
		list = list[:len(list)-1]
	}
	if cap(list) > 2*len(list) {
		return append([]T(nil), list...)
	}
	return list
}

// pages is an array of pages that are copied on write.
type pages[T any] struct{ shelves[slot[T]] }

type slot[T any] struct {
	made epoch
	page *T
}

func (s slot[T]) isEmpty() bool { return s.page == nil }

// read returns page n, or nil.
func (p *pages[T]) read(n uint32) *T {
	if s := p.at(n); s != nil {
		return s.page
	}
	return nil
}

// write returns page n for modification, copying it if it is from an earlier epoch. A missing page is created zeroed.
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

// cells holds the items of one copy-on-write page. The first page of a column grows on demand, because most indexes
// with many fields are small. Items beyond the length of the slice read as zero.
type cells[T comparable] struct {
	made  epoch
	items []T
}

func (c *cells[T]) get(n uint32) (item T) {
	if i := int(n % pageSize); i < len(c.items) {
		return c.items[i]
	}
	return item
}

// set stores an item. n is the item's index in the whole column, not within this page.
func (c *cells[T]) set(now epoch, n uint32, item T) {
	if i := int(n % pageSize); i >= len(c.items) {
		c.resize(now, 1<<bits.Len32(min(n, pageSize-1)))
	} else if c.made != now {
		c.resize(now, len(c.items))
	}
	var zero T
	c.items[n%pageSize] = item
	if item == zero && n < pageSize {
		if used := c.used(); 8*used <= 3*len(c.items) {
			c.resize(now, 1<<bits.Len(uint(used)))
		}
	}
}

// used returns the number of items up to and including the last non-zero item.
func (c *cells[T]) used() int {
	var zero T
	n := len(c.items)
	for n > 0 && c.items[n-1] == zero {
		n--
	}
	return n
}

func (c *cells[T]) resize(now epoch, size int) {
	items := make([]T, size)
	copy(items, c.items)
	c.made, c.items = now, items
}

// array is a sparse copy-on-write array indexed by uint32. Unset items read as zero, and pages that contain only zeros
// are not allocated.
type array[T comparable] struct{ pages shelves[arrayPage[T]] }

type arrayPage[T comparable] struct {
	cells[T]
	count int
}

func (p arrayPage[T]) isEmpty() bool { return p.count == 0 }

// page returns the items of page n. The slice may be shorter than pageSize; the missing items are zero.
func (a *array[T]) page(n uint32) []T {
	if p := a.pages.at(n); p != nil {
		return p.items
	}
	return nil
}

func (a *array[T]) get(n uint32) (item T) {
	if p := a.pages.at(n / pageSize); p != nil {
		return p.get(n)
	}
	return item
}

// set stores item at index n. A page counts its non-zero items, and is freed when none is left.
func (a *array[T]) set(now epoch, n uint32, item T) {
	var zero T
	old := a.get(n)
	if old == item {
		return
	}
	p := a.pages.slot(now, n/pageSize)
	if old == zero {
		p.count++
	} else if item == zero {
		p.count--
		if p.count == 0 {
			a.pages.drop(now, n/pageSize)
			return
		}
	}
	p.set(now, n, item)
}

// move copies an item to a new index and zeroes the old index.
func (a *array[T]) move(now epoch, from, to uint32) {
	var zero T
	a.set(now, to, a.get(from))
	a.set(now, from, zero)
}
