package bitmaps

import (
	"math/rand/v2"
	"testing"
)

func TestBitRangesEqualSingleBits(t *testing.T) {
	r := rand.New(rand.NewPCG(2, 2))
	for round := range 3000 {
		b, bit := make([]byte, 1+r.IntN(1<<r.IntN(9))), int64(round%2)
		for i := range b {
			b[i] = byte(bit - 1)
			if r.IntN(len(b)) == 0 {
				b[i] ^= 1 << r.IntN(8)
			}
		}
		from := r.Int64N(8 * int64(len(b)))
		to, ones, first := from+r.Int64N(8*int64(len(b))-from), int64(0), int64(-1)
		for i := to; i >= from; i-- {
			ones += bitAt(b, i)
			if bitAt(b, i) == bit {
				first = i
			}
		}
		pos, found := findBit(b, bit, from, to)
		if found != (first >= 0) || found && pos != first || countBits(b, from, to) != ones {
			t.Fatalf("%x, %d to %d: bit %d is at %d, %t, want %d; %d ones", b, from, to, bit, pos, found, first, ones)
		}
	}
}

func TestBitFieldsEqualSingleBits(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 3))
	for width := int64(1); width <= 64; width++ {
		for offset := range int64(17) {
			f := bitField{signed: width == 64 || offset%2 == 0, width: int(width), offset: offset}
			old := make([]byte, int(offset+width+7)/8+r.IntN(2))
			for i := range old {
				old[i] = byte(r.IntN(256))
			}
			val := int64(r.Uint64())
			short, want := old[:r.IntN(len(old)+1)], int64(0)
			for i := range width {
				want = want<<1 | bitAt(short, offset+i)
				if i == 0 && f.signed {
					want = -want
				}
			}
			if got := f.read(short); got != want {
				t.Fatalf("%+v of %x is %d, want %d", f, short, got, want)
			}
			b := append([]byte(nil), old...)
			f.write(b, val)
			for i := range 8 * int64(len(b)) {
				want = bitAt(old, i)
				if i >= offset && i < offset+width {
					want = val >> (offset + width - 1 - i) & 1
				}
				if bitAt(b, i) != want {
					t.Fatalf("%+v: writing %x into %x gives %x", f, val, old, b)
				}
			}
		}
	}
}
