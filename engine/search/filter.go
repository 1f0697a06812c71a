package search

import (
	"github.com/laurocaetano/foxtail/engine/internal/expression"
	"github.com/laurocaetano/foxtail/engine/search/internal/pace"
)

// indexFilter is the FILTER of a definition. The slots of its properties are positions in Definition.Paths, or keySlot.
type indexFilter struct{ root *expression.Node }

const keySlot = -1

func parseExpression(text string) (*indexFilter, error) {
	root, err := expression.Parse(text, expression.InIndex)
	return &indexFilter{root}, err
}

// bind gives each property its path: that of the attribute with its name, or else the name itself.
func (f *indexFilter) bind(d *Definition, position func(path string) int) {
	_ = f.root.Bind(func(name string) (int, error) { // never fails
		if name == "__key" {
			return keySlot, nil
		} else if field := d.Field(name); field != nil {
			return position(field.Path), nil
		}
		return position(name), nil
	})
}

// admit reads a document if the FILTER lets it into the index. The error says why it does not fit. A document for which
// the FILTER has no value, such as the sum of two words, is not indexed.
func (r *extraction) admit(d *Definition, key []byte, doc Document) (passes bool, err error) {
	if d.filter != nil {
		r.restart()
		ev := expression.Evaluator{Env: &filtered{key: key, doc: doc, r: r}, Use: expression.InIndex}
		v, err := ev.Evaluate(d.filter.root)
		if r.taken > maxReading {
			return true, errTooMuchToRead
		} else if err != nil || !v.IsTrue() {
			return false, nil
		}
	}
	return true, r.read(d, doc)
}

// filtered is a document as the FILTER sees it.
type filtered struct {
	key        []byte
	doc        Document
	r          *extraction
	properties []property // each is read once, however often it is named
}

type property struct {
	path  int
	value expression.Value
}

// Take implements expression.Env.
func (f *filtered) Take(bytes int) bool {
	f.r.taken += bytes
	f.r.work.Spend(bytes / pace.StepBytes)
	return f.r.take(nil)
}

// Property returns the first value at a path. Arrays and objects exist, and are equal to nothing.
func (f *filtered) Property(path int) (value expression.Value) {
	if path == keySlot {
		return expression.StringOf(f.key)
	}
	for _, p := range f.properties {
		if p.path == path {
			return p.value
		}
	}
	switch v, ok := f.r.first(f.doc, path); {
	case !ok:
		value.Kind = expression.Null
	case v.Kind == Bool:
		value = expression.NumberOf(v.Number)
	case !f.r.take(v.Text) || v.Kind == Unreadable:
		return expression.Value{}
	case v.Kind == String:
		value = expression.StringOf(f.r.keep(v.Text, true))
	case v.Kind == Number:
		value = expression.NumberOf(v.Number)
	case v.Kind == Null:
		value.Kind = expression.Null
	default:
		value.Kind = expression.List
	}
	f.properties = append(f.properties, property{path, value})
	return value
}
