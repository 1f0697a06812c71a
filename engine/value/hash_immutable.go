package value

// SetImmutable sets a field and reports whether the field is new. It keeps a long value by reference, so the caller
// must never modify the value's bytes. The logical result must equal that of Set, because replicas may differ in which
// of the two they call.
func (h *Hash) SetImmutable(field, value []byte) bool {
	if len(value) <= max(flatBytesMax, h.work.Config.Limits.HashMaxListpackValue) {
		return h.Set(field, value)
	}

	if h.timed != nil {
		h.SetDeadline(field, 0)
	}
	if h.table == nil {
		h.spread()
	}

	// The field is first set to an empty value. That entry is then replaced by an entry that references value.
	t := h.table
	isNew := t.set(field, nil)
	if t.isFlat() {
		t.unfold()
	}

	hash := hashField(t.seed, field)
	s := t.mutable(t.place(hash))
	i, _, _ := s.find(hash, field)
	s.forget(uint32(s.index[i]))
	s.index[i] = uint64(hash)<<32 | uint64(s.putBig(append([]byte{}, field...), value))
	s.tidy()
	t.bytes += len(value)
	return isNew
}
