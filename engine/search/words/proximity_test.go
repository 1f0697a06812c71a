package words

import (
	"errors"
	"testing"

	"github.com/laurocaetano/foxtail/engine/search/query"
)

// matchNested runs a phrase query that is nested levels deep on the document "red fox", and returns the number of
// matches and of steps.
func matchNested(t *testing.T, levels int, oldLimits bool) (matches uint64, steps int, err error) {
	x, schema, text := New(), &Schema{Fields: []Field{{Weight: 1}}}, "fox"
	x.Put(0, schema, 0, []Text{{0, []byte("red fox")}})
	for range levels {
		text = "red (owl|(" + text + "))"
	}
	root, err := query.Parse(text, query.Options{Dialect: 2})
	if err != nil {
		t.Fatal(err)
	}
	q, err := Prepare(root, []*Index{x}, Options{
		Schema: schema, InOrder: true, Slop: -1, Mask: query.AllFields, OldLimits: oldLimits,
		Work: func(n int) error {
			steps += n
			if steps > 1e6 {
				t.Fatalf("%d levels take more than a million steps", levels)
			}
			return nil
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	_, docs, err := searchIn(q, x)
	if err != nil {
		return 0, steps, err
	}
	return docs.GetCardinality(), steps, nil
}

func TestNestedPhraseIsNotExponential(t *testing.T) {
	if matches, steps, err := matchNested(t, 60, false); matches != 1 || err != nil {
		t.Errorf("%d matches after %d steps: %v", matches, steps, err)
	}
	if matches, _, err := matchNested(t, 10, true); matches != 1 || err != nil {
		t.Errorf("10 levels in an old entry: %d matches, %v", matches, err)
	}
	if _, _, err := matchNested(t, 60, true); !errors.Is(err, errTooLarge) {
		t.Errorf("60 levels in an old entry end with %v", err)
	}
}
