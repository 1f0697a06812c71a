package search

import (
	"slices"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/laurocaetano/foxtail/engine/search/query"
	"github.com/laurocaetano/foxtail/engine/search/words"
)

// Matches reports whether a single document matches the request. It is a slow, simple reference implementation with
// which tests compare Run. The caller must have checked the type of the key. For KNN, Matches reports whether the
// document is a candidate for the nearest neighbours.
func (r *Request) Matches(key []byte, doc Document) (bool, error) {
	d := r.Definition
	m := &matcher{def: d}
	if !d.Covers(key) || r.inKeys != nil && !slices.Contains(r.inKeys, string(key)) {
		return false, nil
	}
	if passes, unfit := m.admit(d, key, doc); !passes || unfit != nil {
		return false, nil
	}
	// Package words has tests of its own against plain code. Here it gets an index of this one document.
	texts := words.New()
	texts.Put(0, d.schema, m.language, m.appendTexts(nil, d))
	prepared, err := words.Prepare(r.Query, []*words.Index{texts}, r.options)
	if err != nil {
		return false, err
	}
	m.words = prepared.On(texts, func(n *query.Node) (*roaring.Bitmap, error) {
		if m.matches(n) {
			return roaring.BitmapOf(0), m.err
		}
		return roaring.New(), m.err
	})
	return m.matches(r.Query), m.err
}

type matcher struct {
	extraction
	def   *Definition
	words *words.Search
	err   error
}

// matches reports whether the matcher's document satisfies query node n. It records errors in m.err.
func (m *matcher) matches(n *query.Node) bool {
	if m.words.Answers(n) {
		docs, err := m.words.Match(n)
		if err != nil {
			m.err = err
		}
		return err == nil && !docs.IsEmpty()
	}

	switch n.Kind {
	case query.All, query.Optional:
		return true
	case query.And:
		return !slices.ContainsFunc(n.Children, func(child *query.Node) bool { return !m.matches(child) })
	case query.Or:
		return slices.ContainsFunc(n.Children, m.matches)
	case query.Not:
		return !m.matches(n.Children[0])
	}

	if n.Field == nil || n.Field.NoIndex {
		return false
	}

	values := &m.fields[n.Field.Number]
	switch n.Kind {
	case query.Vector:
		p, err := newProbe(&m.def.Fields[n.Field.Number], n.Nearest)
		if err != nil {
			m.err = err
			return false
		}

		isEligible := len(values.numbers) > 0 && (len(n.Children) == 0 || m.matches(n.Children[0]))
		if !isEligible {
			return false
		}
		return !n.Nearest.IsRange || p.distanceTo(values.numbers) <= n.Nearest.Radius
	case query.Missing:
		return n.Field.IndexesMissing && !values.isPresent
	case query.Numeric:
		return slices.ContainsFunc(values.numbers, n.Range.Contains)
	case query.Geo:
		return slices.ContainsFunc(values.numbers, func(cell float64) bool { return isInCircle(n.Circle, cell) })
	case query.Tag:
		return slices.ContainsFunc(n.Children, func(child *query.Node) bool {
			return slices.ContainsFunc(values.strings, func(tag []byte) bool { return child.Fits(string(tag)) })
		})
	}
	return false
}
