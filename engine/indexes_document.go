package engine

import (
	"slices"

	"github.com/laurocaetano/foxtail/engine/jsondoc"
	"github.com/laurocaetano/foxtail/engine/search"
	"github.com/laurocaetano/foxtail/engine/value"
)

// document hands a hash or a JSON value to package search. It is valid until its keyspace changes.
type document struct {
	def  *definition
	hash value.Hash
	json jsondoc.Value

	// This memory is used again.
	fields  value.FieldReader
	matches []jsondoc.Value
	elems   []search.Value
}

// open makes d the value of a key at a time. REQUIRES: it has the type of the definition.
func (d *document) open(def *definition, rec record, nowMs int64) {
	if d.def = def; def.JSON {
		d.json = value.ReadJSON(rec)
		return
	}
	d.hash, d.fields = value.ReadHash(rec, true), value.FieldReader{}
	d.hash.Hide(nowMs)
}

// close lets go of the value.
func (d *document) close() {
	d.def, d.hash, d.json = nil, value.Hash{}, jsondoc.Value{}
	d.matches, d.elems = forget(d.matches), forget(d.elems)
}

// field returns the value of a field of the hash. It is valid until the next call.
func (d *document) field(name []byte) (text []byte, found bool) { return d.fields.Get(&d.hash, name) }

// find returns the matches of a path in the JSON value. They are valid until the next call.
func (d *document) find(path *jsondoc.Path) (matches []jsondoc.Value, err error) {
	budget := jsondoc.BudgetFor(d.json)
	d.matches, err = path.Values(forget(d.matches), d.json, &budget)
	return d.matches, err
}

// Values implements search.Document.
func (d *document) Values(path int, into []search.Value) []search.Value {
	if !d.def.JSON {
		if text, found := d.field(d.def.fields[path]); found {
			into = append(into, search.Value{Kind: search.String})
			into[len(into)-1].Text = text // in place: the copy of a whole Value would stall the processor
		}
		return into
	}
	if d.def.paths[path] == nil {
		return into
	}
	matches, err := d.find(d.def.paths[path])
	if err != nil {
		return append(into, search.Value{Kind: search.Unreadable, Text: []byte(err.Error())})
	}
	d.elems = forget(d.elems)
	for _, match := range matches {
		v := searchValue(match)
		if v.Kind == search.Array {
			if len(d.elems)+match.Len() > documentElementsMax {
				return append(into[:0], search.Value{Kind: search.Unreadable, Text: []byte("Too many values")})
			}
			from := len(d.elems)
			d.elems = slices.Grow(d.elems, match.Len())
			for elem := range match.Elements() {
				d.elems = append(d.elems, searchValue(elem))
			}
			v.Elems = d.elems[from:]
		}
		into = append(into, v)
	}
	return into
}

// documentElementsMax bounds the elements of the arrays that one path finds: it may find the same one many times.
const documentElementsMax = 1 << 20

// searchValue converts a value without its elements.
func searchValue(v jsondoc.Value) search.Value {
	switch v.Kind() {
	case jsondoc.String:
		return search.Value{Kind: search.String, Text: v.Str()}
	case jsondoc.Integer, jsondoc.Number:
		return search.Value{Kind: search.Number, Number: v.Float()}
	case jsondoc.Bool:
		if v.Bool() {
			return search.Value{Kind: search.Bool, Number: 1}
		}
		return search.Value{Kind: search.Bool}
	case jsondoc.Array:
		return search.Value{Kind: search.Array}
	case jsondoc.Object:
		return search.Value{Kind: search.Object}
	}
	return search.Value{Kind: search.Null}
}
