package bytekernel

import (
	"bytes"
	"hash/crc64"
	"math/rand/v2"
	"testing"
)

// eachCase calls check for each available implementation, with many lengths and alignments. The function random returns
// n random bytes at the current alignment. eachCase fails the test if check modifies the memory after those bytes.
func eachCase(t *testing.T, check func(n int, random func(n int) []byte) bool) {
	defer func() { chosen = best }()
	source := rand.NewChaCha8([32]byte{})
	run := func(n, offset int) {
		var ends, copies [][]byte
		ok := check(n, func(n int) []byte {
			b := make([]byte, offset+n+block)
			_, _ = source.Read(b) // ChaCha8.Read never fails.
			ends, copies = append(ends, b[offset+n:]), append(copies, bytes.Clone(b[offset+n:]))
			return b[offset : offset+n]
		})
		if !ok || !bytes.Equal(bytes.Join(ends, nil), bytes.Join(copies, nil)) {
			t.Fatalf("choice %d, length %d, offset %d: right result: %v", chosen, n, offset, ok)
		}
	}
	for chosen = portable; chosen <= best; chosen++ {
		for n := range 5*block + 1 {
			run(n, n*7%block)
		}
		for offset := range block {
			run(2*block, offset)
			run(3*block+offset, offset)
		}
		run(1<<14, 1)
	}
}

func TestOnesCount(t *testing.T) {
	eachCase(t, func(n int, random func(int) []byte) bool {
		b, want := random(n), 0
		for i := range 8 * n {
			want += int(b[i/8] >> (i % 8) & 1)
		}
		return OnesCount(b) == want && OnesCount(bytes.Repeat([]byte{0xff}, n)) == 8*n
	})
}

func TestSpan(t *testing.T) {
	eachCase(t, func(n int, random func(int) []byte) bool {
		b, c := random(n), -byte(n&1)
		for i := range b {
			b[i] = c
		}
		ok := Span(b, c) == n
		for i := n - 1; i >= 0; i -= 1 + n/1000 {
			b[i] ^= 1 << (i % 8)
			ok = ok && Span(b, c) == i
			b[i] = c
		}
		return ok
	})
}

func TestCombine(t *testing.T) {
	eachCase(t, func(n int, random func(int) []byte) bool {
		for op := And; op <= Nor; op++ {
			dst, a, b, want := random(n), random(n), random(n), make([]byte, n)
			for i, x := range a {
				y := b[i]
				want[i] = [...]byte{And: x & y, Or: x | y, Xor: x ^ y, AndNot: x &^ y, Nor: ^(x | y)}[op]
			}
			first := bytes.Clone(a)
			Combine(op, dst, a, b)
			Combine(op, first, first, b)
			Combine(op, b, a, b)
			if !bytes.Equal(dst, want) || !bytes.Equal(first, want) || !bytes.Equal(b, want) {
				return false
			}
		}
		return true
	})
}

func TestTally(t *testing.T) {
	eachCase(t, func(n int, random func(int) []byte) bool {
		once, seen, a, b, c := random(n), random(n), random(n), random(n), random(n)
		clear(once)
		clear(seen)
		for _, source := range [][]byte{a, b, c} {
			Tally(once, seen, source)
		}
		for i := range n {
			if once[i] != (a[i]^b[i]^c[i])&^(a[i]&b[i]&c[i]) || seen[i] != a[i]|b[i]|c[i] {
				return false
			}
		}
		return true
	})
}

func TestRegisters(t *testing.T) {
	eachCase(t, func(n int, random func(int) []byte) bool {
		n &^= 3
		packed, repacked, registers := random(n/4*3), random(n/4*3), random(n)
		unpacked, want := make([]byte, n), make([]byte, n)
		for bit := range 6 * n {
			unpacked[bit/6] |= packed[bit/8] >> (bit % 8) & 1 << (bit % 6)
		}
		var counts, wantCounts [64]int
		for i := range registers {
			registers[i] &= 63
			want[i] = max(registers[i], unpacked[i])
			wantCounts[want[i]]++
		}
		MaxPacked(registers, packed)
		Pack(repacked, unpacked)
		Histogram(&counts, want)
		return bytes.Equal(registers, want) && bytes.Equal(repacked, packed) && counts == wantCounts
	})
}

func TestCRC64(t *testing.T) {
	if sum := CRC64(0, []byte("123456789")); sum != 0xe9c6d914c4b8d9ca {
		t.Errorf("the check value is %#x", sum)
	}
	table := crc64.MakeTable(jones)
	eachCase(t, func(n int, random func(int) []byte) bool {
		b, sum := random(n), word(random(8), 0)
		return CRC64(sum, b) == ^crc64.Update(^sum, table, b)
	})
}
