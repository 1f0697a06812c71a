package search

import (
	"github.com/laurocaetano/foxtail/engine/search/internal/pace"
	"github.com/laurocaetano/foxtail/engine/search/words"
)

// Content sums up the values that a write puts at a path, so that the growth of any number of indexes can be estimated
// from one look at them.
type Content struct {
	strings, size int64 // the number of strings, and their total bytes
	others        int64 // numbers and booleans
	cuts          int64 // bytes that are neither letters nor digits, each of which might separate tags
	census        words.Census

	scans bool
	work  pace.Meter
}

// NewContent returns an empty Content. If scans is false, it does not look into strings, and serves only paths for
// which Definition.Scans is false. work is as in Index.OnWork.
func NewContent(scans bool, work func(steps int)) Content {
	return Content{scans: scans, work: pace.Meter{Report: work}}
}

func isAlphanumeric(b byte) bool { return b|0x20-'a' < 26 || b-'0' < 10 }

// AddString counts a string, which must stay valid until Done.
func (c *Content) AddString(text []byte) {
	c.strings, c.size = c.strings+1, c.size+int64(len(text))
	c.work.Spend(1)
	if !c.scans || c.size > maxReading { // no index takes more
		return
	}
	c.census.Add(text, &c.work)
	for i, b := range text {
		c.cuts += int64(bit(!isAlphanumeric(b)))
		if i%pace.Piece == pace.Piece-1 {
			c.work.Spend(pace.Piece / 128)
		}
	}
}

// AddOther counts a number or a boolean.
func (c *Content) AddOther() {
	c.others++
	c.work.Spend(1)
}

// AddValues counts the values of a Document, with the elements of arrays.
func (c *Content) AddValues(values []Value) {
	for i := range values {
		switch v := &values[i]; v.Kind {
		case String:
			c.AddString(v.Text)
		case Number, Bool:
			c.AddOther()
		case Array:
			c.AddValues(v.Elems)
		}
	}
}

// Done releases the references to the strings that were passed to AddString.
func (c *Content) Done() { c.census.Done() }

// maxContent caps the amount that one call of Content.Add adds to each counter. No index accepts more from one
// document.
const maxContent = maxReading

// Add adds the counters of o, multiplied by times, to c. If areCopies is true, the repetitions are identical, so their
// distinct words are counted only once.
func (c *Content) Add(o *Content, times int, areCopies bool) {
	add := func(sum *int64, n int64) { *sum += min(n*int64(min(times, maxContent)), maxContent) }
	add(&c.strings, o.strings)
	add(&c.size, o.size)
	add(&c.others, o.others)
	add(&c.cuts, o.cuts)
	add(&c.census.Words, o.census.Words)
	if areCopies {
		times = min(times, 1)
	}
	add(&c.census.Distinct, o.census.Distinct)
	add(&c.census.Size, o.census.Size)
}

// Scans reports whether estimating the index growth for a path requires scanning its strings for words or tags.
func (d *Definition) Scans(path int) bool {
	for _, i := range d.uses[path].fields {
		f := &d.Fields[i]
		isSplit := f.Type == TextField || f.Type == TagField && f.Separator != 0
		if isSplit && !f.NoIndex {
			return true
		}
	}
	return false
}

// Growth returns an upper estimate of the increase in Index.Bytes when the values summarized by c are written at a
// path. It excludes the per-key cost, which KeyGrowth returns.
func (d *Definition) Growth(path int, c *Content) (n int64) {
	const firstPages = 2*columnBytes + blockSize/8 // of a sparse column
	values, size := min(c.strings+c.others, maxContent), min(c.size, maxContent)
	if values == 0 {
		return 0
	}

	for _, i := range d.uses[path].fields {
		switch f := &d.Fields[i]; {
		case f.Type == NumericField, f.Type == GeoField:
			n += firstPages + numberPageBytes + stringPageBytes + values*10
		case f.Type == VectorField:
			n += firstPages + bareOf(d)[i].vectors.growth(c.strings+c.others/max(int64(f.Vector.Dim), 1)+1)
		case f.NoIndex:
		case f.Type == TextField:
			n += c.census.Memory(!f.NoStem)
		case f.Type == TagField:
			// Each byte that could be the separator may begin another tag. c.cuts counts the non-alphanumeric bytes.
			tags := values
			if isAlphanumeric(f.Separator) {
				tags += size
			} else if f.Separator != 0 {
				tags += c.cuts
			}
			n += firstPages + smallPageBytes + stringPageBytes + size*7/4 +
				min(tags, maxReading/valueBytes)*(setBytes+2*chunkBytes+5*setRecordBytes) // more than a new tag
		}

		if f := &d.Fields[i]; f.Sortable && f.Type != NumericField {
			n += firstPages + stringPageBytes + 2*size // lower case may be longer
		}
	}
	return n
}

// KeyGrowth returns an upper estimate of the increase in Index.Bytes for a new key, excluding its values. The estimate
// also covers a key whose document fails to be indexed.
func (d *Definition) KeyGrowth(key []byte) int64 {
	const (
		perKey   = indexBytes + 4*columnBytes + 4*stringPageBytes + 2*numberPageBytes + words.DocumentMemory
		perField = fieldBytes + vectorBytes + setBytes + 2*chunkBytes + 64 // and its cells in columns
	)
	return perKey + int64(len(key))*5/4 + int64(len(d.Fields))*perField + d.vectorFieldBytes
}

// Selects reports whether the values at a path decide whether, or in which language, the other values are indexed.
func (d *Definition) Selects(path int) bool {
	return d.uses[path].isGlobal && (d.filter != nil || path == d.languagePath)
}

// Refuses reports whether the values of doc at a path are invalid for their fields. Such a document is not indexed, so
// a write to that path may bring all its other values into the index. If onlyVectors is true, only vector fields are
// checked. work receives progress reports, as described at Index.OnWork.
func (d *Definition) Refuses(path int, doc Document, onlyVectors bool, work func(steps int)) bool {
	r := newExtraction(d, nil)
	defer r.release()
	r.own.Report, r.work = work, &r.own

	for _, i := range d.uses[path].fields {
		f := &d.Fields[i]
		if onlyVectors && f.Type != VectorField {
			continue
		}
		takesStrings := f.Type == TextField || f.Type == TagField
		if takesStrings && !d.JSON { // all values of a hash are strings
			continue
		}

		if r.readField(d, f, doc, &r.fields[i]) != nil {
			return true
		}
	}
	return false
}
