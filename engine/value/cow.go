package value

// cowToken marks ownership for copy-on-write. A list, table or stream may modify one of its blocks in place only if
// the block carries the collection's own token. Clone gives both collections new tokens, so each copies a shared block
// before changing it. Readers ignore tokens, so one goroutine may read a snapshot while another changes its clone.
type cowToken struct{ _ byte }
