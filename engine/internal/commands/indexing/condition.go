package indexing

import (
	"bytes"
	"fmt"

	"github.com/laurocaetano/foxtail/engine/internal/core"
	"github.com/laurocaetano/foxtail/engine/internal/expression"
	"github.com/laurocaetano/foxtail/engine/search"
	"github.com/laurocaetano/foxtail/engine/value"
)

// conditionBytesMax bounds the bytes that the IF of one FT.ADD reads and produces, and thus its time and memory.
const conditionBytesMax = 16 << 20

// storedDocument is the expression.Env through which the IF condition of FT.ADD reads the fields of the existing hash.
type storedDocument struct {
	c          *core.Call
	hash       *value.Hash
	fields     []*search.Field // fields maps the expression's property slots to index fields.
	takenBytes int
	lacksField bool // the expression has read a field that the hash does not have
}

// meetsCondition evaluates the IF of FT.ADD on the present document. If the result is false, meetsCondition has
// replied.
func meetsCondition(c *core.Call, d *search.Definition, h *value.Hash, text []byte) bool {
	doc := storedDocument{c: c, hash: h}
	root, err := expression.Parse(string(text), expression.InQuery)
	if err == nil {
		err = root.Bind(func(name string) (int, error) {
			doc.fields = append(doc.fields, d.Field(name))
			if d.Field(name) == nil {
				return 0, fmt.Errorf("Property `%s` not loaded nor in schema", expression.Shown(name))
			}
			return len(doc.fields) - 1, nil
		})
	}

	var result expression.Value
	if err == nil {
		result, err = (&expression.Evaluator{Env: &doc, Use: expression.InQuery}).Evaluate(root)
	}
	c.SetSpent(len(text) + core.StepsFor(doc.takenBytes))

	switch {
	case doc.takenBytes > conditionBytesMax:
		replyError(c, expression.ErrTooLarge)
	case err == nil && result.IsTrue():
		return true
	case err == nil || doc.lacksField:
		c.Status("NOADD")
	default:
		replyError(c, err)
	}
	return false
}

// Property implements expression.Env. It returns the value of the hash field bound to slot, or the missing value.
func (doc *storedDocument) Property(slot int) expression.Value {
	var reader value.FieldReader
	field := doc.fields[slot]
	text, found := reader.Get(doc.hash, []byte(field.Path))
	if !found || !doc.Take(len(text)) {
		doc.lacksField = doc.lacksField || !found
		return expression.Value{}
	}
	if field.Type == search.NumericField {
		if n, ok := expression.ParseNumber(text); ok {
			return expression.NumberOf(n)
		}
	}
	return expression.StringOf(bytes.Clone(text))
}

// Take implements expression.Env. It counts bytes that the expression processes, and returns false beyond
// conditionBytesMax.
func (doc *storedDocument) Take(bytes int) bool {
	doc.takenBytes += bytes
	doc.c.CountSteps(core.StepsFor(bytes))
	return doc.takenBytes <= conditionBytesMax
}
