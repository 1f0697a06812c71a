package wire

// HasRefs reports whether the unsent output includes large data that is referenced instead of stored in the writer's
// buffer.
func (w *Writer) HasRefs() bool { return len(w.refs) > 0 }

// PendingParts returns the next unsent output as three slices for a vectored write: buffered bytes, the first
// referenced value, and the buffered bytes after it. size is their total length, which is at most limit. REQUIRES:
// HasRefs.
func (w *Writer) PendingParts(limit int) (parts [3][]byte, size int) {
	ref := &w.refs[0]
	end := len(w.buf)
	if len(w.refs) > 1 {
		end = w.refs[1].at
	}
	for i, p := range [3][]byte{w.buf[w.sent:ref.at], ref.data, w.buf[ref.at:end]} {
		parts[i] = p[:min(len(p), limit-size)]
		size += len(parts[i])
	}
	return parts, size
}

// SentParts removes the first n bytes of the unsent output after they were written. Unlike with Sent, they may span
// several pieces.
func (w *Writer) SentParts(n int) {
	for n > 0 {
		k := min(n, len(w.Pending()))
		w.Sent(k)
		n -= k
	}
}
