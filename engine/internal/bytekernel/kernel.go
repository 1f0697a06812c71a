// Package bytekernel has the inner loops over the bytes of strings: bitmaps, the registers of a HyperLogLog, and the
// checksum of RDB payloads. Each loop exists for AVX2, for NEON and in plain Go; OnesCount also for AVX-512. The best
// one that the processor supports is chosen at the start. All give the same results, so the choice is no part of the
// state.
//
// The exported functions check lengths and handle the bytes after the last whole block, so the assembly gets whole
// blocks only, at least one, and never touches memory beyond them. No function allocates or needs aligned memory.
package bytekernel

// block is the number of bytes that the bitmap and checksum loops take at a time.
const block = 64

// portable is the choice of plain Go. Each processor numbers its own choices from there on, and a processor that
// supports a choice supports all lower ones.
const portable = 0

// chosen is changed only by tests.
var chosen = best

// blocks returns how many of n bytes the assembly handles.
func blocks(n int) int {
	if chosen == portable {
		return 0
	}
	return n &^ (block - 1)
}
