package bytekernel

import (
	"encoding/binary"
	"math/bits"
)

func word(b []byte, i int) uint64       { return binary.LittleEndian.Uint64(b[i : i+8]) }
func putWord(b []byte, i int, w uint64) { binary.LittleEndian.PutUint64(b[i:i+8], w) }

// OnesCount returns the number of set bits in b.
func OnesCount(b []byte) (n int) {
	i := blocks(len(b))
	if i > 0 {
		n = onesCount(b[:i])
	}
	for ; i+8 <= len(b); i += 8 {
		n += bits.OnesCount64(word(b, i))
	}
	for _, c := range b[i:] {
		n += bits.OnesCount8(c)
	}
	return n
}

// Span returns how many bytes at the beginning of b equal c.
func Span(b []byte, c byte) int {
	i, all := blocks(len(b)), uint64(c)*0x0101010101010101
	if i > 0 {
		i = spanBlocks(b[:i], all)
	}
	for ; i+8 <= len(b); i += 8 {
		if w := word(b, i) ^ all; w != 0 {
			return i + bits.TrailingZeros64(w)/8
		}
	}
	for i < len(b) && b[i] == c {
		i++
	}
	return i
}

// Op is a bitwise operation on two operands.
type Op uint8

// The operations of Combine. The assembly depends on their numbers.
const (
	And    Op = iota // a & b
	Or               // a | b
	Xor              // a ^ b
	AndNot           // a &^ b
	Nor              // ^(a | b)
)

func (op Op) of(a, b uint64) uint64 {
	switch op {
	case And:
		return a & b
	case Or:
		return a | b
	case Xor:
		return a ^ b
	case AndNot:
		return a &^ b
	}
	return ^(a | b)
}

// Combine sets dst to the result of op for a and b, which are at least as long. dst may be a or b, but must not overlap
// them otherwise.
func Combine(op Op, dst, a, b []byte) {
	a, b = a[:len(dst)], b[:len(dst)]
	i := blocks(len(dst))
	if i > 0 {
		combine(op, dst[:i], a, b)
	}
	for ; i+8 <= len(dst); i += 8 {
		putWord(dst, i, op.of(word(a, i), word(b, i)))
	}
	for ; i < len(dst); i++ {
		dst[i] = byte(op.of(uint64(a[i]), uint64(b[i])))
	}
}

// Tally merges the bitmap b into two accumulators for BITOP ONE. The bitmap once has the bits that were set in exactly
// one input so far, and the bitmap seen has the bits that were set in any input. seen and b must have at least
// len(once) bytes.
func Tally(once, seen, b []byte) {
	seen, b = seen[:len(once)], b[:len(once)]
	i := blocks(len(once))
	if i > 0 {
		tally(once[:i], seen, b)
	}
	for ; i+8 <= len(once); i += 8 {
		s, w := word(seen, i), word(b, i)
		putWord(once, i, word(once, i)&^w|w&^s)
		putWord(seen, i, s|w)
	}
	for ; i < len(once); i++ {
		once[i], seen[i] = once[i]&^b[i]|b[i]&^seen[i], seen[i]|b[i]
	}
}
