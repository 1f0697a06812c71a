package wire

import (
	"strings"
	"unsafe"
)

// uncleared returns an empty slice with room for at least size bytes. Unlike make, it does not clear the memory, which
// takes as long as filling it. The capacity therefore holds old data of this process: the caller must expose only bytes
// that it has written.
func uncleared(size int) []byte {
	var b strings.Builder
	b.Grow(size)
	b.WriteByte(0)
	return unsafe.Slice(unsafe.StringData(b.String()), b.Cap())[:0]
}
