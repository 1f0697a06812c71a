//go:build amd64 || arm64

package bytekernel

// spanBlocks returns the offset of the first 64-byte block of b that contains a 64-bit word other than the given one,
// or len(b) if there is no such block.
//
//go:noescape
func spanBlocks(b []byte, all uint64) int

//go:noescape
func combine(op Op, dst, a, b []byte)

//go:noescape
func tally(once, seen, b []byte)

//go:noescape
func maxPacked(registers, packed []byte)

//go:noescape
func pack(registers, packed []byte)

// fold reduces b by carry-less multiplication to one block, folded, whose CRC-64 equals the checksum sum continued
// over b. b must have at least two blocks.
//
//go:noescape
func fold(sum uint64, b []byte, factors *[2]uint64, folded *[block]byte)
