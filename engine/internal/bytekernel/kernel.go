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

// portable identifies the plain Go implementation. Each architecture gives its SIMD implementations higher numbers,
// and a CPU that supports one implementation supports all lower ones.
const portable = 0

// chosen is the implementation in use, normally the best one that the CPU supports. Only tests change it.
var chosen = best

// blocks returns the number of leading bytes of an n-byte input that the assembly code handles: n rounded down to
// whole blocks, or 0 without SIMD.
func blocks(n int) int {
	if chosen == portable {
		return 0
	}
	return n &^ (block - 1)
}
