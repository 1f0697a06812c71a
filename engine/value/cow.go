package value

// cowToken is for copy-on-write. A part with the same token as its list, table or
// stream belongs to that one alone, which may change it in place. Clone gives both
// sides new tokens, so that either side copies a shared part before it changes it.
// Readers don't look at tokens: one goroutine may read a snapshot while another
// changes its clone.
type cowToken struct{ _ byte }

// spareBytes is the unused capacity that is never worth a copy.
const spareBytes = 128

// fitted returns b, or a copy if removals have left more than half of its capacity unused.
func fitted(b []byte) []byte {
	if cap(b) > 2*len(b)+spareBytes {
		return append(make([]byte, 0, len(b)+len(b)/8), b...)
	}
	return b
}
