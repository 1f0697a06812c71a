package words

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
)

// usesOf returns all that an index knows of a document, without the numbers of words.
func usesOf(x *Index, doc uint32) map[string]string {
	r := *x.records.Get(doc)
	r.flatten(nil)
	uses := map[string]string{"the record": fmt.Sprint(r.length, r.maxCount, r.positions, r.fieldEnds())}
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
		x.Put(0, s, 0, nil)
		for i := range 250 {
			field, value := []int{2, 1, 1, 1, 1, 1, 1, 0}[r.IntN(8)], []byte{}
			for range r.IntN(4) {
				value = fmt.Appendf(value, "%s w%d ", []string{"runs", "running", "", "", ""}[r.IntN(5)], r.IntN(1000))
			}
			frozen, before := x.Freeze(), usesOf(x, 0)
			x.Extend(0, s, 0, field, [][]byte{value})
			texts = append(texts, Text{field, value})
			slices.SortStableFunc(texts, func(a, b Text) int { return a.Field - b.Field })
			if x.records.Get(0).over != nil {
				overlays++
			}
			if i%10 != 9 {
				continue
			}
			fresh := New()
			fresh.Put(0, s, 0, texts)
			if !maps.Equal(usesOf(x, 0), usesOf(fresh, 0)) || x.Stats() != fresh.Stats() || x.Bytes() != fresh.Bytes() {
				t.Fatalf("after %d values: %+v, not %+v", i, x.Stats(), fresh.Stats())
			}
			if !maps.Equal(usesOf(frozen, 0), before) {
				t.Fatalf("value %d has changed a frozen copy", i)
			}
		}
		if x.Remove(0); x.Stats() != (Stats{}) || x.Memory() != 0 {
			t.Errorf("%+v is left", x.Stats())
		}
	}
	if overlays == 0 {
		t.Error("no record had an overlay")
	}
}
