package source

import "golang.org/x/sys/unix"

// EvictMapped removes a part of a file that is mapped for reading from the resident memory. The next access reads the
// part again. It suits value.RDBFile.Evict. REQUIRES: part begins at a page of such a mapping; other memory loses its
// contents.
func EvictMapped(part []byte) {
	_ = unix.Madvise(part, unix.MADV_DONTNEED) // it is only advice: the pages stay until the system needs them
}
