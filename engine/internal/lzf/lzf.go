// Package lzf compresses as liblzf does with Redis' settings (HLOG 16, VERY_FAST), so that payloads have the very bytes
// that Redis writes.
package lzf

import (
	"encoding/binary"
	"math/bits"
)

// Compressor compresses strings with LZF, and reuses its hash table and output buffer between calls. The zero value is
// ready for use.
type Compressor struct {
	// table maps the hash of three bytes to the position of their last occurrence, plus base. Entries below base are
	// left over from an earlier input.
	table [1 << 16]uint32
	base  uint32
	out   []byte
}

// Only strings longer than Min and no longer than Max are compressed.
const (
	Min = 20      // as in Redis
	Max = 1 << 20 // DUMP delays other clients' commands while it compresses.
)

// LiteralsMax is the length of the longest run of literals.
const LiteralsMax = 1 << 5

const (
	offsetMax = 1 << 13
	matchMax  = 1<<8 + 1<<3
)

// Compress returns the LZF encoding of its input. It returns nil if Redis would store the input uncompressed, or if
// the input is longer than Max. The result is valid until the next call.
func (z *Compressor) Compress(in []byte) []byte {
	if len(in) <= Min || len(in) > Max {
		return nil
	}

	end := len(in) - 4 // The output must be at least four bytes shorter than the input.
	base, out := z.begin(len(in))
	// ip and op are the positions in the input and the output. lit is the length of the current run of literals, whose
	// control byte is reserved at out[op-lit-1] and written when the run ends.
	lit, op, ip := 0, 1, 0
	for ip < len(in)-2 {
		at, ref := z.nextMatch(in, ip, base)
		switch n := at - ip; {
		case op+n > end:
			return nil
		case n <= 8 && lit+n < LiteralsMax && op+8 < end && ip+8 <= len(in): // no branch depends on n
			binary.LittleEndian.PutUint64(out[op:], eightAt(in, ip))
			ip, op, lit = at, op+n, lit+n
		}
		for ; ip < at; ip++ {
			if op >= end {
				return nil
			}
			op, lit = putLiteral(out, op, lit, in[ip])
		}
		if ref == 0 {
			// The rest of the input has no match.
			break
		}

		off := ip - ref - 1
		undo := 1 - min(lit, 1) // the byte kept for a run of literals that did not begin
		// A back reference takes up to three bytes, and the next control byte takes one.
		if op-undo+3+1 >= end {
			return nil
		}
		out[op-lit-1] = byte(lit - 1)
		op -= undo

		n := 3
		if ip+n < len(in) && in[ref+n] == in[ip+n] {
			n = matchLen(in, ref, ip)
		}
		op = putReference(out, op, off, n) + 1 // for the length of the next run of literals
		lit = 0
		ip += n
		if ip >= len(in)-2 {
			break
		}

		// Enter the last two positions of the match into the hash table, each by the three bytes that begin there.
		four := fourAt(in, ip-2)
		*z.slot(four >> 8) = base + uint32(ip-2)
		*z.slot(four & 0xFFFFFF) = base + uint32(ip-1)
	}

	if op+3 > end {
		return nil
	}
	for ; ip < len(in); ip++ {
		op, lit = putLiteral(out, op, lit, in[ip])
	}

	out[op-lit-1] = byte(lit - 1)
	if lit == 0 {
		op--
	}
	return out[:op]
}

// nextMatch returns the first position at or after ip whose three bytes also occur within back-reference distance, and
// the position ref of that earlier occurrence. ref is 0 if there is no match. The loop is a separate function so that
// all its variables stay in registers.
func (z *Compressor) nextMatch(in []byte, ip int, base uint32) (at, ref int) {
	three := uint32(binary.BigEndian.Uint16(in[ip:]))
	for ; ip < len(in)-2; ip++ {
		three = (three<<8 | uint32(in[ip+2])) & 0xFFFFFF
		s := z.slot(three)
		ref := int(*s) - int(base)
		*s = base + uint32(ip)
		if uint(ip-ref-1) < offsetMax && ref > 0 && fourAt(in, ref)>>8 == three {
			return ip, ref
		}
	}
	return ip, 0
}

func fourAt(in []byte, i int) uint32 { return binary.BigEndian.Uint32(in[i : i+4]) }

func eightAt(in []byte, i int) uint64 { return binary.LittleEndian.Uint64(in[i : i+8]) }

// slot returns the hash table entry for a sequence of three bytes.
func (z *Compressor) slot(three uint32) *uint32 { return &z.table[uint16(three>>8-three*5)] }

// putLiteral writes b to out[op] as part of the current literal run, whose length is lit, and starts a new run if the
// run is full. It returns the new output offset and run length.
func putLiteral(out []byte, op, lit int, b byte) (newOp, newLit int) {
	out[op] = b
	if lit+1 < LiteralsMax {
		return op + 1, lit + 1
	}
	out[op-LiteralsMax] = LiteralsMax - 1
	return op + 2, 0
}

// begin prepares for an input of size bytes. It returns the offset that is added to this input's positions in the hash
// table, and the output buffer.
func (z *Compressor) begin(size int) (base uint32, out []byte) {
	if z.base > 1<<31 {
		clear(z.table[:])
		z.base = 0
	}
	base = z.base
	z.base += uint32(size)
	if cap(z.out) < size {
		z.out = make([]byte, 2*size)
	}
	return base, z.out[:cap(z.out)]
}

// putReference writes a back-reference with the offset off and the length n to out[op:], and returns the next output
// position.
func putReference(out []byte, op, off, n int) int {
	if n-2 < 7 {
		out[op] = byte(off>>8 + (n-2)<<5)
		op++
	} else {
		out[op], out[op+1] = byte(off>>8+7<<5), byte(n-2-7)
		op += 2
	}
	out[op] = byte(off)
	return op + 1
}

// matchLen returns the length of the match between the input positions ref and ip, which is at least 3. To produce the
// same output as liblzf, it ignores the length limit during the first sixteen comparisons of a long match.
func matchLen(in []byte, ref, ip int) int {
	most := min(len(in)-ip-2, matchMax)
	if most > 16 {
		most = max(most, 19)
	}
	n := 3
	for ; n < most && ip+n+8 <= len(in); n += 8 {
		if differ := eightAt(in, ref+n) ^ eightAt(in, ip+n); differ != 0 {
			return min(n+bits.TrailingZeros64(differ)/8, most)
		}
	}
	for n < most && in[ref+n] == in[ip+n] {
		n++
	}
	return min(n, max(most, 3))
}
