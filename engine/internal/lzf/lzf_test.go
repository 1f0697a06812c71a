package lzf

import (
	"bytes"
	"hash/crc32"
	"math/rand/v2"
	"testing"
)

// DUMP payloads and RDB files contain the compressor's output, so its bytes must never change. The inputs range from
// runs of one byte to incompressible ones, and some are longer than a reference reaches.
func TestOutputNeverChanges(t *testing.T) {
	r, z := rand.NewPCG(1, 7), new(Compressor)
	below := func(n int) int { return int(r.Uint64() % uint64(n)) }
	sum, compressed := crc32.NewIEEE(), 0
	for i := range 3000 {
		in := make([]byte, below([]int{40, 400, 20_000}[i%3]))
		letters, repeats := 1+below(1+below(256)), below(4)
		for at := range in {
			in[at] = byte(below(letters))
			if at > 9 && below(4) < repeats {
				in[at] = in[at-9]
			}
		}
		if out := z.Compress(in); out != nil {
			compressed++
			sum.Write(out)
		}
	}
	if compressed != 1240 || sum.Sum32() != 0x5458e18 {
		t.Errorf("%d strings were compressed, to bytes with the checksum %#x", compressed, sum.Sum32())
	}
}

// Positions in the compressor's hash table have 32 bits and count the bytes of all earlier inputs, so they must
// eventually be reset. The reset must not change the output.
func TestOutputIsUnchangedWhenPositionsAreReset(t *testing.T) {
	in := bytes.Repeat([]byte("some text, some more text"), 20)
	want := new(Compressor).Compress(in)

	z := &Compressor{base: 1<<31 - 1}
	for i := range 3 {
		if got := z.Compress(in); !bytes.Equal(got, want) {
			t.Errorf("input %d: %q, want %q", i, got, want)
		}
	}
}
