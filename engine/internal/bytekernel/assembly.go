//go:build amd64 || arm64

package bytekernel

// spanBlocks returns the offset of the first block with a word that differs from all, or len(b).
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

// fold reduces b, which has at least two blocks and follows bytes with the checksum sum, to one block.
//
//go:noescape
func fold(sum uint64, b []byte, factors *[2]uint64, folded *[block]byte)
