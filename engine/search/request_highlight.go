package search

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/laurocaetano/foxtail/engine/search/words"
)

// highlighting holds the HIGHLIGHT and SUMMARIZE options of a request.
type highlighting struct {
	forAll words.Style            // from options without FIELDS
	styles map[string]words.Style // from options with FIELDS
	named  []string               // the keys of styles, in the order of the request

	marker *words.Marker
	fields map[string]markedField // by their names in the reply
}

type markedField struct {
	textNumber int
	style      words.Style
}

// parseStyle parses the arguments of one of these options:
//
//	HIGHLIGHT [FIELDS count field ...] [TAGS open close]
//	SUMMARIZE [FIELDS count field ...] [FRAGS n] [LEN n] [SEPARATOR text]
func (p *requestParser) parseStyle(option string) (err error) {
	c, style := &p.c, words.DefaultStyle
	style.Highlights, style.Summarizes = option == "HIGHLIGHT", option == "SUMMARIZE"
	var names []string
	if c.take("FIELDS") {
		names, err = c.list()
	}

	size := func(into *int) {
		var n int64
		n, err = c.integer(0)
		*into = int(min(n, math.MaxUint16))
	}
	for isOver := false; err == nil && !isOver; {
		switch {
		case style.Highlights && c.take("TAGS"):
			if style.Open, err = c.text(); err == nil {
				style.Close, err = c.text()
			}
		case style.Summarizes && c.take("FRAGS"):
			size(&style.Fragments)
		case style.Summarizes && c.take("LEN"):
			size(&style.Length)
		case style.Summarizes && c.take("SEPARATOR"):
			style.Separator, err = c.text()
		default:
			isOver = true
		}
	}
	if err != nil {
		return errors.New("Bad arguments for " + option)
	}

	if p.highlighting == nil {
		p.highlighting = &highlighting{styles: map[string]words.Style{}}
	}
	m := p.highlighting
	if len(names) == 0 {
		m.forAll = overlay(m.forAll, style)
	}
	for _, name := range names {
		if _, ok := m.styles[name]; !ok {
			m.named = append(m.named, name)
		}
		m.styles[name] = overlay(m.styles[name], style)
		c.work.Spend(2)
	}
	return nil
}

// overlay returns s with its highlight settings and its summary settings each replaced by those of top, if top enables
// them.
func overlay(s, top words.Style) words.Style {
	if top.Highlights {
		s.Highlights, s.Open, s.Close = true, top.Open, top.Close
	}
	if top.Summarizes {
		s.Summarizes, s.Fragments, s.Length, s.Separator = true, top.Fragments, top.Length, top.Separator
	}
	return s
}

// prepareMarking determines which fields to highlight or summarize. The candidates are the fields in RETURN; without
// RETURN, the fields in FIELDS; and without either, all text fields.
func (p *requestParser) prepareMarking() error {
	m, d := p.highlighting, p.Definition
	if m == nil || p.NoContent {
		p.highlighting = nil
		return nil
	}

	candidates := slices.Clone(p.Return)
	for _, name := range m.named {
		if f := d.Field(name); p.Return == nil && f == nil {
			return fmt.Errorf("No such property `%s`", shown(name))
		} else if p.Return == nil {
			candidates = append(candidates, Returned{Name: f.Path, Field: f})
		}
	}
	if p.Return == nil && len(m.named) == 0 {
		for _, i := range d.texts {
			candidates = append(candidates, Returned{Name: d.Fields[i].Path, Field: &d.Fields[i]})
		}
	}

	options := p.options
	options.Work = func(steps int) error {
		p.c.work.Spend(steps / 16)
		return nil
	}
	m.marker = words.NewMarker(p.Query, options)

	m.fields = map[string]markedField{}
	for _, r := range candidates {
		p.c.work.Spend(1)
		own, ok := m.styles[r.Name]
		if !ok && r.Field != nil {
			own = m.styles[r.Field.Name]
		}

		switch style := overlay(m.forAll, own); {
		case !style.Highlights && !style.Summarizes:
		case r.Field == nil:
			return fmt.Errorf("Property `%s` is not in schema", shown(r.Name))
		case r.Field.Type == TextField && !r.Field.NoIndex:
			m.fields[r.Name] = markedField{d.queryFields[r.Field.position].TextNumber, style}
		}
	}
	return nil
}

// Marks reports whether the request has HIGHLIGHT or SUMMARIZE. Only an index of hashes can have them.
func (r *Request) Marks() bool { return r.highlighting != nil }

// Mark applies HIGHLIGHT and SUMMARIZE to a field value of a hit. It returns value unchanged if neither applies to the
// field. name is the field's name in the reply, and doc supplies the language. work receives progress reports like
// Env.Work.
func (r *Request) Mark(name, value []byte, doc Document, work func(steps int) error) ([]byte, error) {
	if r.highlighting == nil {
		return value, nil
	}
	f, ok := r.highlighting.fields[string(name)]
	if !ok {
		return value, nil
	}
	language := new(extraction).languageOf(r.Definition, doc)
	return r.highlighting.marker.Append([]byte{}, value, f.textNumber, language, f.style, work)
}
