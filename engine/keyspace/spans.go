package keyspace

// sharedPages maps a page size to the IDs of the arena pages of that size, roughly in allocation order. It lists only
// pages that share a span of Go's allocator with other pages (see spanUnit), such as the full-size pages for records
// below 32 bytes.
//
// Go can release a span only when all of it is free. Compaction empties scattered pages, which would free hardly any
// span. It therefore moves the newest page into the emptied buffer, and releases the newest buffer instead.
type sharedPages map[int][]uint32

// isShared reports whether an arena page of this size shares a span of Go's allocator with other pages, and so belongs
// in sharedPages. Pages below 2 KiB are left out, because they are too few to matter.
func isShared(bytes int) bool { return bytes >= 2<<10 && bytes%spanUnit != 0 }

// listShared adds a new page to a.shared if the page shares a span of Go's allocator with other pages.
func (a *arena) listShared(id uint32) {
	size := len(a.pages[id].data)
	if !isShared(size) {
		return
	}
	if a.shared == nil {
		a.shared = sharedPages{}
	}
	a.meta[id].sharedAt = int32(len(a.shared[size]))
	a.shared[size] = append(a.shared[size], id)
}

// unlistShared removes a page that is being dropped from a.shared. The newest page takes its position.
func (a *arena) unlistShared(id uint32) {
	if size := len(a.pages[id].data); isShared(size) {
		list, at := a.shared[size], a.meta[id].sharedAt
		newest := list[len(list)-1]
		list[at], a.meta[newest].sharedAt, a.shared[size] = newest, at, list[:len(list)-1]
	}
}

// passBufferOn copies the newest page of the same size into the buffer of page id, which is about to be dropped, and
// swaps the two buffers. The newest buffer is thus the one that is freed (see sharedPages). Record handles stay valid.
// REQUIRES: records may move (K2, K10), and the contents of page id are not read again.
func (a *arena) passBufferOn(id uint32) {
	if list := a.shared[len(a.pages[id].data)]; len(list) > 0 {
		old, newest := &a.pages[id], &a.pages[list[len(list)-1]]
		copy(old.data, newest.data)
		old.data, newest.data = newest.data, old.data
	}
}
