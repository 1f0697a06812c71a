package value

// cowToken is for copy-on-write. A part with the same token as its list, table or
// stream belongs to that one alone, which may change it in place. Clone gives both
// sides new tokens, so that either side copies a shared part before it changes it.
// Readers don't look at tokens: one goroutine may read a snapshot while another
// changes its clone.
type cowToken struct{ _ byte }
