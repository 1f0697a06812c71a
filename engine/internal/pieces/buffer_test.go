package pieces

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

func TestBufferMatchesSliceModel(t *testing.T) {
	const keptMax = 64 << 10
	r := rand.New(rand.NewPCG(1, 2))
	var b Buffer
	for range tier.Sample(5, 20) {
		var got, want []byte
		for i := range r.IntN(600) {
			if r.IntN(100) == 0 {
				want = want[:r.IntN(len(want)+1)]
				b.Truncate(len(want))
			}
			more := bytes.Repeat([]byte{byte(i)}, 1+r.IntN(32<<10))
			b.Close(append(b.Open(), more...))
			if want = append(want, more...); b.Len() != len(want) || cap(b.last) > 2*pieceBytes {
				t.Fatalf("%d bytes, want %d; the last piece has room for %d", b.Len(), len(want), cap(b.last))
			}
		}
		b.Drain(keptMax, func(piece []byte) { got = append(got, piece...) })
		if !bytes.Equal(got, want) {
			t.Fatalf("drained %d bytes that differ from the %d appended", len(got), len(want))
		}
		if b.Len() != 0 || cap(b.last) > keptMax {
			t.Fatalf("%d bytes are left, with room for %d", b.Len(), cap(b.last))
		}
	}
}
