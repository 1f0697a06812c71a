package value

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"github.com/laurocaetano/foxtail/engine/binread"
	"github.com/laurocaetano/foxtail/engine/internal/lzf"
)

// A compressed string that is read in pieces has the same bytes as one that is expanded at once, or both readers refuse
// it. The input is longer than the window of a streaming reader, so that runs cross the end of that window.
func TestStreamingDecompressionMatchesOneShot(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	var text []byte
	for len(text) < lzf.Max-100 {
		text = append(text, bytes.Repeat([]byte{byte(r.Uint32()), byte(r.Uint32())}, 1+r.IntN(3)*r.IntN(5))...)
	}
	whole := bytes.Clone(new(lzf.Compressor).Compress(text))
	refused := 0
	for round := range 12 {
		packed := bytes.Clone(whole)
		if round%2 == 1 {
			packed = packed[:len(packed)-1-r.IntN(40)]
		} else if round > 0 {
			packed[r.IntN(len(packed))] ^= 1 << r.IntN(8)
		}
		want, ok := lzfExpand(make([]byte, 0, len(text)), packed, nil)
		if ok = ok && len(want) == len(text); !ok {
			refused++
		}
		if round == 0 && !bytes.Equal(want, text) {
			t.Fatal("the intact string does not expand to its text")
		}
		for _, in := range []binread.Reader{{Rest: packed}, binread.From(bytes.NewReader(packed), len(packed))} {
			d, got := &rdbReader{decoder: decoder{in}}, make([]byte, len(text))
			s := openedString{d: d, isCompressed: true, packedSize: uint64(len(packed)), size: uint64(len(text))}
			isComplete := s.each(func(offset int, piece []byte) { copy(got[offset:][:len(piece)], piece) })
			if isComplete != ok || ok && !bytes.Equal(got, want) {
				t.Errorf("round %d, streaming %v: complete %v, want %v, or other bytes",
					round, in.IsStreaming(), isComplete, ok)
			}
		}
	}
	if len(whole) < 300<<10 || refused < 6 {
		t.Errorf("the input has only %d bytes, or only %d inputs were refused", len(whole), refused)
	}
}
