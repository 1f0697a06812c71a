package words

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// usesOf returns everything that the index stores about a document, except the internal IDs of its words.
func usesOf(x *Index, doc uint32) map[string]string {
	r := *x.records.Get(doc)
	r.flatten(nil)
	uses := map[string]string{"the record": fmt.Sprint(x.length(doc), r.maxCount, r.positions, r.fieldEnds())}
	for i, e := range r.entries {
		w := x.words.Get(e.word)
		uses[w.text] = fmt.Sprint(r.use(i), w.runs[0].list)
	}
	return uses
}

func TestExtendEqualsPut(t *testing.T) {
	r, overlays := rand.New(rand.NewPCG(1, 2)), 0
	for _, noOffsets := range []bool{false, true} {
		s := &Schema{Fields: []Field{{Weight: 1}, {Weight: 7, IndexesEmpty: true}, {Weight: 1}}, NoOffsets: noOffsets}
		x, texts := New(), []Text(nil)
		// Start with a record that is large enough to get an overlay, and that has a word with many positions.
		if !noOffsets {
			texts = []Text{{1, bytes.Repeat([]byte("runs "), manyPositions-30)}, {2, []byte("runs")}}
		}
		for i := range 1500 {
			texts = slices.Insert(texts, 0, Text{1, fmt.Append(nil, "w", 500+i)})
		}
		x.Put(0, s, 0, texts)
		var frozen *Index
		var before map[string]string
		for i := range tier.Sample(80, 250) {
			field, value := []int{2, 1, 1, 1, 1, 1, 1, 0}[r.IntN(8)], []byte{}
			for range r.IntN(4) {
				value = fmt.Appendf(value, "%s w%d ", []string{"runs", "running", "", "", ""}[r.IntN(5)], r.IntN(1000))
			}
			if i%25 == 0 {
				frozen, before = x.Freeze(), usesOf(x, 0)
			}
			x.Extend(0, s, 0, field, [][]byte{value})
			texts = append(texts, Text{field, value})
			slices.SortStableFunc(texts, func(a, b Text) int { return a.Field - b.Field })
			if x.records.Get(0).over != nil {
				overlays++
			}
			if i%25 != 24 {
				continue
			}
			fresh := New()
			fresh.Put(0, s, 0, texts)
			if !maps.Equal(usesOf(x, 0), usesOf(fresh, 0)) || x.Stats() != fresh.Stats() || x.Bytes() != fresh.Bytes() {
				t.Fatalf("after %d values: %+v, not %+v", i, x.Stats(), fresh.Stats())
			}
			for _, phrase := range []string{`"runs runs"`, "running w22*", "w77* runs", "(run w33*)=>{$slop:0}"} {
				o := plain
				o.Schema = s
				got, err := scores(parse(t, phrase), o, TFIDF, x)
				if want, _ := scores(parse(t, phrase), o, TFIDF, fresh); err != nil || !maps.Equal(got, want) {
					t.Fatalf("%s after %d values: %v, %v, want %v", phrase, i, got, err, want)
				}
			}
			if !maps.Equal(usesOf(frozen, 0), before) {
				t.Fatalf("value %d has changed a frozen copy", i)
			}
		}
		x.Remove(0)
		if x.Stats() != (Stats{}) || x.Memory() != 0 {
			t.Errorf("%+v is left", x.Stats())
		}
	}
	if overlays == 0 {
		t.Error("no record had an overlay")
	}
}

// The bytes that Extend allocates per value must grow far more slowly than the number of earlier values, even if all
// values share a word.
func TestExtendIsNotQuadratic(t *testing.T) {
	s, x := &Schema{Fields: []Field{{Weight: 1}, {Weight: 1}}}, New()
	x.Put(0, s, 0, []Text{{1, []byte("title of a message")}})
	var allocated [10]uint64
	for round := range allocated {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		for i := range 2000 {
			x.Extend(0, s, 0, 0, [][]byte{fmt.Append(nil, "message ", round*2000+i)})
		}
		runtime.ReadMemStats(&after)
		allocated[round] = after.TotalAlloc - before.TotalAlloc
	}
	t.Log(allocated)
	if allocated[9] > 4*allocated[1] {
		t.Errorf("2,000 values allocate %d bytes behind 2,000 others, and %d behind 18,000", allocated[1], allocated[9])
	}
}
