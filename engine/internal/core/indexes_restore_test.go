package core

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/engine/search"
	"github.com/laurocaetano/foxtail/engine/value"
)

// Several indexes of the same keys are built after a restore, and follow changes afterwards.
func TestIndexesAreBuiltAfterRestore(t *testing.T) {
	n := newSearchNode(t)
	for i := range 3 {
		n.want(fmt.Sprint("FT.CREATE h", i, " ", hashSchema), "+OK")
		n.want(fmt.Sprint("FT.CREATE j", i, " ", jsonSchema), "+OK")
	}
	for i := range 300 {
		n.batch.Command(0, args(fmt.Sprint("HSET e:", i, " n ", i, " w running", strings.Repeat("s", i))))
		n.batch.Command(0, args(fmt.Sprintf(`JSON.SET d:j%d $ {"t":"t%d","n":%d}`, i, i%7, i)))
	}
	n.fillHashes(2000)
	n.e = mustRestore(t, n.snapshotBytes())
	for n.e.Maintain(16) {
	}
	for _, count := range []int{2000, 2500} {
		if n.e.indexes.maintain() {
			t.Error("an index is not complete")
		}
		mustBeIndexed(t, n.e)
		if got, want := flat(n.e, 0, "FT.SEARCH h2 * LIMIT 0 0"), fmt.Sprint("*1 :", count+300); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
		n.fillHashes(2500)
	}
}

func TestDocumentReadsFieldsInAnyOrder(t *testing.T) {
	n, r := newSearchNode(t), rand.New(rand.NewPCG(1, 2))
	texts := []string{"a", "b", "ab", "7", "-5000", "07", strings.Repeat("x", 63), strings.Repeat("x", 64), ""}
	text := func() []byte { return []byte(texts[r.IntN(len(texts))]) }
	for i := range 200 {
		key := fmt.Append(nil, i)
		for range 1 + r.IntN(8) {
			n.do([][]byte{[]byte("HSET"), key, text(), text()})
		}
		rec, _ := n.e.data.dbs[0].space.Get(key)
		hash, doc := value.ReadHash(rec, true), &n.e.indexes.document
		doc.open(&definition{Definition: &search.Definition{}}, rec, 0)
		for range 20 {
			name := text()
			want, has := hash.Get(name)
			if got, found := doc.field(name); found != has || string(got) != string(want.Append(nil)) {
				t.Fatalf("field %q is %q, %v, not %+v, %v", name, got, found, want, has)
			}
		}
	}
}
