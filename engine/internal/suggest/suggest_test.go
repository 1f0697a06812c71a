package suggest

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/engine/binread"
)

func unlimited(int) bool { return true }

// startsWithin reports whether text starts with prefix after at most the given number of edits.
func startsWithin(text, prefix []rune, edits int) bool {
	if edits < 0 || len(text) == 0 || len(prefix) == 0 {
		return len(prefix) <= edits
	}
	return text[0] == prefix[0] && startsWithin(text[1:], prefix[1:], edits) ||
		startsWithin(text[1:], prefix, edits-1) ||
		startsWithin(text, prefix[1:], edits-1) || startsWithin(text[1:], prefix[1:], edits-1)
}

func TestCompletionsEqualThoseOfAFullScan(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	word := func() (text []byte) {
		for range rng.IntN(6) {
			text = append(text, []string{"a", "a", "A", "b", "é", "É", "狐", "\xc3", "\xff"}[rng.IntN(9)]...)
		}
		return text
	}
	var d Dictionary
	for range 600 {
		d.Add(word(), float32(rng.IntN(9)-2), rng.IntN(2) == 0, "")
		d.Delete(word())
		edits := rng.IntN(2)
		r := Request{Prefix: word(), Max: 1000, IsFuzzy: edits == 1, Work: unlimited}
		var got, want []string
		for s := range d.All {
			if startsWithin([]rune(fold(s.Text)), []rune(fold(string(r.Prefix))), edits) {
				want = append(want, s.Text)
			}
		}
		all, _ := d.Complete(r)
		for i, s := range all {
			got = append(got, s.Text)
			if i > 0 && !isWorse(s, all[i-1]) {
				t.Fatalf("%q: %v follows %v", r.Prefix, s, all[i-1])
			}
		}
		slices.Sort(got)
		slices.Sort(want)
		if !slices.Equal(got, want) {
			t.Fatalf("%q with %d edits: got %q, want %q", r.Prefix, edits, got, want)
		}
		r.Max = 3
		if best, _ := d.Complete(r); !slices.Equal(best, all[:min(3, len(all))]) {
			t.Fatalf("%q: the best are %v of %v", r.Prefix, best, all)
		}
	}
}

func filled(format string, payloadBytes int) *Dictionary {
	d := new(Dictionary)
	for i := range 10_000 {
		d.Add(fmt.Appendf(nil, format, i), 1, false, strings.Repeat("p", payloadBytes))
	}
	return d
}

func TestFuzzySearchSkipsMostSuggestions(t *testing.T) {
	d, steps := filled("item %04d", 0), 0
	r := Request{Prefix: []byte("item 1234"), Max: 5, IsFuzzy: true, Work: func(n int) bool { steps += n; return true }}
	if best, _ := d.Complete(r); best[0].Text != "item 1234" || steps > d.Len()/10 {
		t.Errorf("found %v in %d steps", best, steps)
	}
}

func TestAccountedMemoryApproximatesHeap(t *testing.T) {
	heapBytes := func() float64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return float64(stats.HeapAlloc)
	}
	for _, format := range []string{"%d", "Fox Lamp %d", "%0200d"} {
		for _, payloadBytes := range []int{0, 10, 300} {
			before := heapBytes()
			d := filled(format, payloadBytes)
			used := heapBytes() - before
			ratio := float64(d.Bytes()) / used
			t.Logf("%q, payload %d: %.0f bytes each, accounted %.2f", format, payloadBytes, used/10_000, ratio)
			if ratio < 0.85 || ratio > 1.15 {
				t.Error("the accounted memory differs by more than 15 %")
			}
		}
	}
}

func TestCloneSurvivesChangesAndAStreamedSnapshot(t *testing.T) {
	d := filled("Item %d", 20)
	d.Add([]byte("large"), 2, false, strings.Repeat("x", 5*pieceBytes))
	want, clone := slices.Collect(d.All), d.Clone().(*Dictionary)
	d.Add([]byte("Item 1"), 5, true, "new")
	d.Delete([]byte("Item 2"))
	var out bytes.Buffer
	out.Write(clone.EncodePieces(nil, func(piece []byte) []byte {
		out.Write(piece)
		if len(piece) > 2*pieceBytes {
			t.Errorf("a piece has %d bytes", len(piece))
		}
		return piece[:0]
	}))
	if _, err := Decode(&binread.Reader{Rest: out.Bytes()[:out.Len()-1]}); err == nil {
		t.Error("a truncated dictionary was accepted")
	}
	got, err := Decode(new(binread.From(&out, out.Len())))
	if err != nil || got.Bytes() != clone.Bytes() || !slices.Equal(slices.Collect(got.(*Dictionary).All), want) {
		t.Errorf("the decoded dictionary differs: %v", err)
	}
}
