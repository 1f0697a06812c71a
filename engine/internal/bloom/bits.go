package bloom

import (
	"bytes"
	"slices"
)

const (
	pageBytes     = 4 << 10
	pagesPerGroup = 128
	groupBytes    = pageBytes * pagesPerGroup
)

// zeros stands for every page that is not allocated. Nothing writes to it.
var zeros [pageBytes]byte

func isZero(b []byte) bool { return bytes.Equal(b, zeros[:len(b)]) }

// owner is an identity token for copy-on-write: a filter may modify in place only data tagged with its own token.
// Filter.Clone gives both filters new tokens.
type owner struct{ _ byte }

// bitArray is a copy-on-write bit array, stored as groups of pages. A nil group or page reads as zeros.
type bitArray struct {
	size   int    // in bytes
	owner  *owner // owner identifies the filter that may modify the slice groups in place.
	groups []*pageGroup
}

type pageGroup struct {
	owner *owner
	// owned has a set bit for each page that the group's owner may modify in place.
	owned [pagesPerGroup / 64]uint64
	pages [][]byte
}

func ceilDiv(n, unit int) int { return (n + unit - 1) / unit }

func newBitArray(size int, o *owner) bitArray {
	return bitArray{size: size, owner: o, groups: make([]*pageGroup, ceilDiv(size, groupBytes))}
}

func (a *bitArray) pageCount() int { return ceilDiv(a.size, pageBytes) }

// page returns page n of the array, for reading only. An unallocated page reads as zeros.
func (a *bitArray) page(n int) []byte {
	if g := a.groups[n/pagesPerGroup]; g != nil && g.pages[n%pagesPerGroup] != nil {
		return g.pages[n%pagesPerGroup]
	}
	return zeros[:min(pageBytes, a.size-n*pageBytes)]
}

// ownPage returns page n for writing by the filter with the token o. A shared or unallocated page is copied first.
func (a *bitArray) ownPage(n int, o *owner) []byte {
	// Clones share memory at three levels, and each level is copied on its first write: the list of groups, a group of
	// pages, and a page.
	if a.owner != o {
		a.owner, a.groups = o, slices.Clone(a.groups)
	}

	at, i := n/pagesPerGroup, n%pagesPerGroup
	g := a.groups[at]
	if g == nil || g.owner != o {
		own := &pageGroup{owner: o, pages: make([][]byte, min(pagesPerGroup, a.pageCount()-at*pagesPerGroup))}
		if g != nil {
			copy(own.pages, g.pages)
		}
		g, a.groups[at] = own, own
	}

	// g.owned is a bitmap of the pages that the group's owner may already modify in place.
	if bit := uint64(1) << (i % 64); g.owned[i/64]&bit == 0 {
		g.pages[i] = bytes.Clone(a.page(n))
		g.owned[i/64] |= bit
	}
	return g.pages[i]
}

func (a *bitArray) isSet(bit uint64) bool {
	return a.page(int(bit / 8 / pageBytes))[bit/8%pageBytes]&(1<<(bit%8)) != 0
}

func (a *bitArray) set(bit uint64, o *owner) {
	if !a.isSet(bit) {
		a.ownPage(int(bit/8/pageBytes), o)[bit/8%pageBytes] |= 1 << (bit % 8)
	}
}

// write copies data into the array at the byte offset. Pages whose content does not change are neither copied nor
// allocated. REQUIRES: data ends within the array.
func (a *bitArray) write(offset int, data []byte, o *owner) {
	for len(data) > 0 {
		n, at := offset/pageBytes, offset%pageBytes
		part := data[:min(len(data), pageBytes-at)]
		if !bytes.HasPrefix(a.page(n)[at:], part) {
			copy(a.ownPage(n, o)[at:], part)
		}
		offset, data = offset+len(part), data[len(part):]
	}
}

// appendTo appends size bytes from an offset. REQUIRES: these bytes are within the array.
func (a *bitArray) appendTo(dst []byte, offset, size int) []byte {
	for end := offset + size; offset < end; {
		part := a.page(offset / pageBytes)[offset%pageBytes:]
		part = part[:min(len(part), end-offset)]
		dst, offset = append(dst, part...), offset+len(part)
	}
	return dst
}
