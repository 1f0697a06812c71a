package value

import (
	"encoding/binary"
	"math/bits"
	"sync"
)

// lzf compresses as liblzf does with Redis' settings (HLOG 16, VERY_FAST), so
// that payloads have the very bytes that Redis writes.
type lzf struct {
	// table has, for the hash of three bytes, base plus the position where they were
	// seen last. Numbers below base are from an earlier string.
	table [1 << 16]uint32
	base  uint32
	out   []byte
	body  []byte // for appendRDBPack
}

const (
	lzfMin    = 20      // Redis compresses what is longer
	lzfMax    = 1 << 20 // DUMP runs between the commands of others
	lzfLit    = 1 << 5
	lzfOffMax = 1 << 13
	lzfRefMax = 1<<8 + 1<<3
)

var lzfPool = sync.Pool{New: func() any { return &lzf{base: 1} }}

// compress returns in compressed, or nil where Redis would not compress it. The
// result is valid until the next call.
func (z *lzf) compress(in []byte) []byte {
	if len(in) <= lzfMin || len(in) > lzfMax {
		return nil
	}
	end := len(in) - 4 // it must be four bytes shorter
	base, out := z.begin(len(in))
	lit, op, ip := 0, 1, 0
	two := uint32(binary.BigEndian.Uint16(in)) // the bytes at ip and after it
	for ip < len(in)-2 {
		three := two<<8 | uint32(in[ip+2])
		two = three & 0xFFFF
		s := z.slot(three)
		ref := int(*s) - int(base)
		*s = base + uint32(ip)
		off := ip - ref - 1
		// The bytes are compared first, also for a useless ref: they rarely match, so the branch is predictable.
		if fourAt(in, ref&^(ref>>63))>>8 != three || ref <= 0 || off >= lzfOffMax {
			if op >= end {
				return nil
			}
			op, lit = putLiteral(out, op, lit, in[ip])
			ip++
			continue
		}
		undo := 0 // the byte kept for a run of literals that did not begin
		if lit == 0 {
			undo = 1
		}
		if op-undo+3+1 >= end {
			return nil
		}
		out[op-lit-1] = byte(lit - 1)
		op -= undo
		n := matchLen(in, ref, ip)
		op = putReference(out, op, off, n) + 1 // for the length of the next run of literals
		lit = 0
		if ip += n; ip >= len(in)-2 {
			break
		}
		four := fourAt(in, ip-2)
		*z.slot(four >> 8) = base + uint32(ip-2)
		*z.slot(four & 0xFFFFFF) = base + uint32(ip-1)
		two = four & 0xFFFF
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

func fourAt(in []byte, i int) uint32 { return binary.BigEndian.Uint32(in[i : i+4]) }

func eightAt(in []byte, i int) uint64 { return binary.LittleEndian.Uint64(in[i : i+8]) }

// slot returns the place in the table for three bytes.
func (z *lzf) slot(three uint32) *uint32 { return &z.table[uint16(three>>8-three*5)] }

// putLiteral adds a byte at op to a run of lit literals, and begins a new run if that one is full.
func putLiteral(out []byte, op, lit int, b byte) (newOp, newLit int) {
	out[op] = b
	if lit+1 < lzfLit {
		return op + 1, lit + 1
	}
	out[op-lzfLit] = lzfLit - 1
	return op + 2, 0
}

// begin returns where positions of the next input begin in the table, and room for
// the result.
func (z *lzf) begin(size int) (base uint32, out []byte) {
	if z.base > 1<<31 {
		clear(z.table[:])
		z.base = 1
	}
	base = z.base
	z.base += uint32(size)
	if cap(z.out) < size {
		z.out = make([]byte, 2*size)
	}
	return base, z.out[:cap(z.out)]
}

// putReference writes a reference to n bytes at op and returns its end.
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

// matchLen returns how many bytes at ref and ip are the same, at least 3. Like
// liblzf, it does not check the bound in the first sixteen steps.
func matchLen(in []byte, ref, ip int) int {
	most := min(len(in)-ip-2, lzfRefMax)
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

// appendRDBRaw writes a string as it is, or compressed where that is shorter.
func appendRDBRaw(dst, s []byte) []byte {
	if len(s) > lzfMin && len(s) <= lzfMax {
		z := lzfPool.Get().(*lzf)
		defer lzfPool.Put(z)
		return z.appendRaw(dst, s)
	}
	return append(appendRDBLen(dst, len(s)), s...)
}

func (z *lzf) appendRaw(dst, s []byte) []byte {
	short := z.compress(s)
	if short == nil {
		return append(appendRDBLen(dst, len(s)), s...)
	}
	dst = appendRDBLen(append(dst, rdbSpecial|rdbLZF), len(short))
	return append(appendRDBLen(dst, len(s)), short...)
}

// appendRDBPack writes elements as one string that holds a Redis listpack.
func appendRDBPack(dst, elements []byte, n int) []byte {
	z := lzfPool.Get().(*lzf)
	defer lzfPool.Put(z)
	size := len(elements) + rdbPackOverhead
	body := binary.LittleEndian.AppendUint32(z.body[:0], uint32(size))
	body = binary.LittleEndian.AppendUint16(body, uint16(min(n, 1<<16-1)))
	body = append(append(body, elements...), rdbPackEnd)
	if cap(body) <= bufferBytesMax {
		z.body = body
	}
	return z.appendRaw(dst, body)
}
