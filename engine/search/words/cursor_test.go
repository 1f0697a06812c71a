package words

import (
	"fmt"
	"hash/fnv"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/engine/search/query"
)

// edgeFields lists field numbers on both sides of two limits: the last field that has its own bit in a posting, and the
// word boundaries of a field mask.
var edgeFields = []int{0, 1, 2, 22, 23, 24, 31, 32, 63, 64, 70}

// editedIndex returns an index after many replacements, appends, removals and moves. Its common words have several runs
// of postings, and term frequencies both below and above the maximum that a posting can store.
func editedIndex() *Index {
	const documents = 3 * maxRun
	r, x := rand.New(rand.NewPCG(9, 10)), New()
	value := func() []byte {
		times := 1 + r.IntN(3)
		if r.IntN(25) == 0 {
			times = pick(r, 51, 253, 254, 255, 256, 257, 512)
		}
		return []byte(strings.Repeat(pick(r, "run ", "run ", "runs ", "running ", "fox "), times))
	}

	for i := range 4 * documents {
		if i%500 == 0 {
			x.Freeze()
		}

		doc, other := r.Uint32N(documents), r.Uint32N(documents)
		switch action := r.IntN(8); {
		case action < 4 || x.records.Get(doc) == nil:
			x.Put(doc, schema, 0, []Text{{r.IntN(3), value()}, {pick(r, edgeFields[3:]...), value()}})
		case action < 6:
			x.Extend(doc, schema, 0, pick(r, edgeFields...), [][]byte{value()})
		case x.records.Get(other) == nil:
			x.Move(doc, other)
		default:
			x.Remove(doc)
		}
	}
	return x
}

func edgeMasks() []query.Mask {
	masks := []query.Mask{query.AllFields, query.Mask{}.With(0).With(24)}
	for _, field := range edgeFields {
		masks = append(masks, query.Mask{}.With(field))
	}
	return masks
}

// The expected hash of the scores was recorded with version 0.10.0, which reads every term frequency from the
// document's record instead of from the posting.
func TestScoresAtPostingLimitsMatchReleasedVersion(t *testing.T) {
	x, bits := editedIndex(), fnv.New64a()
	fmt.Fprint(bits, x.Stats(), x.Bytes(), x.Memory())

	for i, mask := range edgeMasks() {
		o := plain
		o.Mask = mask
		for j, text := range []string{"running", "runs|fox", "fox ~run", "ru*", `"run fox"`, "run -fox", "fox", "%run%"} {
			scoring := Scoring((i + j) % len(scoringNames))
			all, err := scores(parse(t, text), o, scoring, x)
			if err != nil {
				t.Fatal(err)
			}
			for _, doc := range slices.Sorted(maps.Keys(all)) {
				fmt.Fprint(bits, doc, math.Float64bits(all[doc]))
			}
		}
	}

	if got := bits.Sum64(); got != 0xae4ce2ddd8d45bd3 {
		t.Errorf("the scores or sizes have changed: their hash is %#x", got)
	}
}

func TestCursorsAgreeWithRecords(t *testing.T) {
	r, x := rand.New(rand.NewPCG(11, 12)), editedIndex()
	for _, mask := range edgeMasks() {
		o := plain
		o.Mask = mask
		q, err := Prepare(parse(t, "running"), []*Index{x}, o)
		if err != nil {
			t.Fatal(err)
		}
		s := q.On(x, nil)

		for _, gap := range []uint32{2, 4 * cursorStride, 4 * maxRun} {
			cursors := s.newCursors(q.root)
			for doc := uint32(1); doc < x.records.End()+2*gap; doc += r.Uint32N(gap) {
				s.look(doc)
				for i, k := range s.known(q.root) {
					want := s.record().countOf(k.word, q.root.terms[k.term].mask)
					got, isKnown := cursors[i].countIn(doc)
					mustKnow := mask == query.AllFields && want < countMax
					if isKnown && got != want || mustKnow && !isKnown {
						t.Fatalf("fields %x, document %d: the count is %d, %t, want %d", mask, doc, got, isKnown, want)
					}
					if _, isKnown := cursors[i].countIn(doc - 1); isKnown {
						t.Fatalf("a cursor answers for document %d, which it has passed", doc-1)
					}
				}
			}
		}
	}
}
