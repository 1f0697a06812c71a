package vectors

import (
	"slices"
	"unsafe"
)

const pagesPerBranch = 256

// paged is an array of small pages of one size, which clones share until they change them. Pages that were never
// changed take no memory. The zero value has no pages.
type paged[T any] struct {
	branches []pageBranch[T]
	isOwn    bool // no clone shares branches
}

type pageBranch[T any] struct {
	pages []*T                        // their first elements: a slice for each would push other data out of the cache
	own   [pagesPerBranch / 64]uint64 // pages that no clone shares
	isOwn bool                        // no clone shares the slice
}

// clone returns a copy in constant time. It changes nothing that find reads.
func (p *paged[T]) clone() paged[T] {
	if p.isOwn {
		p.isOwn = false
	}
	return *p
}

// find returns the first element of a page, or nil.
func (p *paged[T]) find(page uint32) *T {
	if b := int(page / pagesPerBranch); b < len(p.branches) {
		if pages, i := p.branches[b].pages, int(page%pagesPerBranch); i < len(pages) {
			return pages[i]
		}
	}
	return nil
}

// ownBranch returns the branch of a page, whose list of pages may be written.
func (p *paged[T]) ownBranch(page uint32) *pageBranch[T] {
	if !p.isOwn {
		p.branches, p.isOwn = slices.Clone(p.branches), true
		for i := range p.branches {
			p.branches[i] = pageBranch[T]{pages: p.branches[i].pages}
		}
	}
	for int(page/pagesPerBranch) >= len(p.branches) {
		p.branches = append(p.branches, pageBranch[T]{})
	}
	b := &p.branches[page/pagesPerBranch]
	if !b.isOwn {
		b.pages, b.isOwn = slices.Clone(b.pages), true
	}
	return b
}

// drop frees a page that has memory, and the list of its branch if no page is left there.
func (p *paged[T]) drop(page uint32) {
	b, i := p.ownBranch(page), page%pagesPerBranch
	b.pages[i] = nil
	b.own[i/64] &^= 1 << (i % 64)
	if !slices.ContainsFunc(b.pages, func(other *T) bool { return other != nil }) {
		b.pages = nil
	}
}

// change returns a page of size elements, for writing.
func (p *paged[T]) change(page uint32, size int) []T {
	b, i := p.ownBranch(page), int(page%pagesPerBranch)
	if b.own[i/64]>>(i%64)&1 == 0 {
		for i >= len(b.pages) {
			b.pages = append(b.pages, nil)
		}
		fresh := make([]T, size)
		if old := b.pages[i]; old != nil {
			copy(fresh, unsafe.Slice(old, size))
		}
		b.pages[i] = &fresh[0]
		b.own[i/64] |= 1 << (i % 64)
	}
	return unsafe.Slice(b.pages[i], size)
}
