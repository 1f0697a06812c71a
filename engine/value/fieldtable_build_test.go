package value

import (
	"bytes"
	"slices"
	"strconv"
	"testing"
)

func TestStagedTableEqualsPlainTable(t *testing.T) {
	w := &Workspace{Config: &Config{Limits: DefaultLimits()}}
	var names [][]byte
	for i := range stagedEntriesMax + 100 {
		names = append(names, []byte(strconv.Itoa(i)))
	}
	// Copying a large set adds names in hash order, which produces full segments that must not split yet.
	inHashOrder := slices.Clone(names)
	slices.SortFunc(inHashOrder, func(a, b []byte) int {
		return int(hashField(&w.Config.Seed, a)>>1) - int(hashField(&w.Config.Seed, b)>>1)
	})
	long := bytes.Repeat([]byte("l"), entryInlineMax+1)
	for i, fields := range [][][]byte{
		nil, names[:1], names[:segmentMax], names[:segmentMax+1], names[:1000], names, inHashOrder[:3000],
		slices.Concat(names[:300], names[100:400]), slices.Concat(names[:300], [][]byte{long}, names[300:400]),
	} {
		got, want := w.newTable(), newFieldTable(&w.Config.Seed)
		for j, field := range fields {
			if value := names[j]; w.put(got, field, value) != want.set(field, value) {
				t.Fatalf("case %d: %q is new in one table only", i, field)
			}
		}
		w.finishTable(got)
		clear(w.staged)
		keep := func(b []byte) []byte { return b }
		if !bytes.Equal(got.EncodePieces(nil, keep), want.EncodePieces(nil, keep)) || got.Bytes() != want.Bytes() ||
			got.deepest != want.deepest || !slices.EqualFunc(got.dir, want.dir, func(a, b *segment) bool {
			return a.depth == b.depth && len(a.index) == len(b.index)
		}) {
			t.Errorf("case %d: the tables differ", i)
		}
	}
}
