package psync

import "golang.org/x/sys/unix"

// EvictMapped drops part of a read-only memory-mapped file from resident memory. The next access reads the part again.
// The function can be used as value.RDBFile.Evict. REQUIRES: part starts at a page boundary of such a mapping; any
// other memory would lose its contents.
func EvictMapped(part []byte) {
	_ = unix.Madvise(part, unix.MADV_DONTNEED) // it is only advice: the pages stay until the system needs them
}
