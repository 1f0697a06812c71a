package keyspace

// sharedPages lists the pages that share a span of Go's allocator (see spanUnit), by their size, and roughly in the
// order in which their buffers were allocated. The full pages of records below 32 bytes are such pages. Compaction
// empties pages here and there, which would free hardly any span, so it releases the newest buffer instead.
type sharedPages map[int][]uint32

// isShared reports whether a page of this size is listed in sharedPages. The smallest pages are too few to matter.
func isShared(bytes int) bool { return bytes >= 2<<10 && bytes%spanUnit != 0 }

// listShared adds a new page to a.shared if the page shares its span.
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

// passBufferOn moves the newest page of the same size into the buffer of a page that is about to be dropped. No handle
// changes. REQUIRES: records may move (K2, K10), and the contents of page id are not read again.
func (a *arena) passBufferOn(id uint32) {
	if list := a.shared[len(a.pages[id].data)]; len(list) > 0 {
		old, newest := &a.pages[id], &a.pages[list[len(list)-1]]
		copy(old.data, newest.data)
		old.data, newest.data = newest.data, old.data
	}
}
