package value

import (
	"bytes"
	"math/rand/v2"
	"testing"
)

// A compressed string must decompress to the original. It must also be at least four bytes shorter, or it is not
// compressed at all.
func TestCompressedStringsRoundTrip(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 7))
	z := lzfPool.New().(*compressor)
	short := 0
	for range 3000 {
		in := make([]byte, r.IntN(3000))
		letters := 1 + r.IntN(1+r.IntN(256))
		for i := range in {
			if i > 300 && r.IntN(50) > 0 {
				in[i] = in[i-1-r.IntN(300)] // Repeat an earlier byte.
			} else {
				in[i] = byte(r.IntN(letters))
			}
		}
		packed := z.Compress(in)
		if packed == nil {
			continue
		}
		short++
		if len(packed) > len(in)-4 {
			t.Fatalf("%d bytes became %d", len(in), len(packed))
		}
		out, ok := lzfExpand(make([]byte, 0, len(in)), packed, nil)
		if !ok || !bytes.Equal(in, out) {
			t.Fatalf("%d bytes did not come back: %q", len(in), in)
		}
	}
	if short < 1000 {
		t.Errorf("only %d strings were compressed", short)
	}
}
