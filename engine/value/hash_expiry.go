package value

// Fields of hashes that expire: see timedValue.

func (h *Hash) hidesSome() bool { return h.timed != nil && h.timed.due > 0 }

// Hide hides fields that are past their deadline. REQUIRES: h is from ReadHash.
func (h *Hash) Hide(nowMs int64) {
	if h.timed != nil {
		h.timed = h.timed.hiding(nowMs)
	}
}

// Deadline returns a field's expiry time in Unix milliseconds, or 0 if it has none.
func (h *Hash) Deadline(field []byte) int64 {
	return h.timed.deadline(h.pack, h.table, field, &h.deadlineSearch)
}

// FindDeadline returns a field's expiry time (0 if it has none) and whether the field exists. A field with a deadline
// must exist, which usually saves a second lookup.
func (h *Hash) FindDeadline(field []byte) (unixMs int64, has bool) {
	if unixMs = h.Deadline(field); unixMs != 0 && !h.hidesSome() {
		return unixMs, true
	}
	_, has = h.Get(field)
	return unixMs, has
}

// SetDeadline sets a field's expiry time, or removes it if unixMs is 0. REQUIRES: h is from Workspace.Hash, and the
// field exists unless unixMs is 0.
func (h *Hash) SetDeadline(field []byte, unixMs int64) {
	switch {
	case h.timed == nil && unixMs == 0:
		return
	case h.timed == nil:
		h.timed, h.kept = h.work.newTimedValue(h.pack, h.table), false
		h.pack = h.timed.pack
	}
	if h.table == nil {
		find := func() int { return h.search.find(h.pack, 2, want(field)) }
		h.timed.deadlines.setListed(h.work.Config, h.pack, field, unixMs, find)
		return
	}
	h.timed.setDeadline(h.work, h.table, field, unixMs, &h.deadlineSearch)
}

// DeleteDue deletes expired fields, earliest first and up to the given limit, and returns their number. It passes each
// deleted field to the callback gone. REQUIRES: h is from Workspace.Hash.
func (h *Hash) DeleteDue(nowMs int64, limit int, gone func(field []byte)) int {
	return h.timed.popDue(&h.pack, nowMs, limit, func(field []byte) {
		h.Delete(field)
		gone(field)
	})
}
