package wire

// HasRefs reports whether the unsent output refers to large data that lies elsewhere.
func (w *Writer) HasRefs() bool { return len(w.refs) > 0 }

// PendingParts is Pending for the next three pieces: the first reference, and the output before and after it. Together
// they have at most limit bytes, which size returns. REQUIRES: HasRefs.
func (w *Writer) PendingParts(limit int) (parts [3][]byte, size int) {
	ref, end := &w.refs[0], len(w.buf)
	if len(w.refs) > 1 {
		end = w.refs[1].at
	}
	for i, p := range [3][]byte{w.buf[w.sent:ref.at], ref.data, w.buf[ref.at:end]} {
		parts[i] = p[:min(len(p), limit-size)]
		size += len(parts[i])
	}
	return parts, size
}

// SentParts is Sent for the first n bytes of PendingParts.
func (w *Writer) SentParts(n int) {
	for n > 0 {
		k := min(n, len(w.Pending()))
		w.Sent(k)
		n -= k
	}
}
