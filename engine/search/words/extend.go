package words

import (
	"encoding/binary"
	"slices"

	"github.com/laurocaetano/foxtail/engine/search/internal/pace"
)

// Extend adds values to the end of one field of a document that x has, with the same result as a Put of all its texts.
// It tokenizes only the new values, and writes only the entries of their words and of the words in later fields, whose
// positions move. REQUIRES: the document keeps its language, and s.NoFreqs is false, as the counts are needed.
func (x *Index) Extend(doc uint32, s *Schema, l Language, field int, values [][]byte) {
	if len(values) == 0 {
		return
	}
	r, c := *x.records.Get(doc), x.collector(s, l)
	follows, hasLater := false, false
	for f, end := range r.fieldEnds().all {
		if f <= field {
			c.position, follows = end, f == field
		}
		hasLater = f > field
	}
	cut := c.position
	for i, value := range values {
		c.read(Text{field, value}, follows || i > 0)
	}
	if r.over != nil && r.over.field > field {
		r.flatten(x.work)
	}
	if hasLater && !s.NoOffsets {
		c.includeLater(&r, field)
	}
	x.count(&r, -1)
	o := &overlay{ends: movedEnds(r.fieldEnds(), field, cut, c.position), field: field}
	o.words, o.size = r.counts()
	o.list = c.rewrite(doc, &r, o, cut)
	if r.over != nil {
		o.list, o.field = r.over.merged(&o.list, 0, x.work), min(field, r.over.field)
	}
	r.over, r.content, r.length = o, 0, addUpTo(r.length, c.length)
	if !s.NoOffsets {
		r.positions += c.positions
	}
	// Each change copies the overlay, and a merge copies the record. The square root balances the two.
	if n := len(o.entries); n*n > len(r.entries) || len(o.data) > o.size/8 {
		r.flatten(x.work)
	}
	x.count(&r, 1)
	*x.records.Edit(x.now, doc) = r
	c.release()
}

// includeLater includes the words that a document has in the fields after one.
func (c *collector) includeLater(r *record, field int) {
	l, later := &r.list, laterThan(field)
	if r.over != nil {
		l = &r.over.list
	}
	for i, e := range l.entries {
		if l.use(i).isIn(later) {
			c.include(e.word)
		}
		if i%16 == 0 {
			c.x.work.Spend(1)
		}
	}
}

// movedEnds returns the ends of fields after that of one has moved.
func movedEnds(old fieldEnds, field int, from, to uint32) (ends fieldEnds) {
	for f, end := range old.all {
		if f < field {
			ends = ends.with(f, end)
		}
	}
	ends = ends.with(field, to)
	for f, end := range old.all {
		if f > field {
			ends = ends.with(f, end+to-from)
		}
	}
	return ends
}

// rewrite returns the new entries of the words that were found behind the position cut. It updates their postings, the
// figures of o, and r.maxCount.
func (c *collector) rewrite(doc uint32, r *record, o *overlay, cut uint32) list {
	x, entries := c.x, make([]entry, 0, c.count)
	for f := range c.inOrder {
		var old use
		l, i, had := r.at(f.word)
		if had {
			old, o.size = l.use(i), o.size-(l.start(i+1)-l.start(i))
		} else {
			o.words++
		}
		f.fields[0], f.fields[1] = f.fields[0]|old.fields[0], f.fields[1]|old.fields[1]
		f.count = addUpTo(f.count, old.count)
		r.maxCount = max(r.maxCount, f.count)
		if c.encoded = f.appendHead(c.encoded); !c.schema.NoOffsets {
			c.splice(old.positions, f, cut)
		}
		entries = append(entries, entry{f.word, uint32(len(c.encoded))})
		if fields := shortMask(f.fields); fields != shortMask(old.fields) {
			w := x.word(f.word)
			if had {
				w.remove(doc, x.now)
			}
			w.add(posting{doc, fields}, x.now)
		}
	}
	o.size += len(c.encoded)
	return list{entries, slices.Clone(c.encoded)}
}

// splice encodes the old positions up to cut, then those of f, and then the other old ones, moved behind the new text.
func (c *collector) splice(old []byte, f *found, cut uint32) {
	work := c.x.work
	last, at := uint32(0), 0
	for next := pace.Piece; at < len(old); {
		step, n := uint64(old[at]), 1
		if step >= 0x80 {
			step, n = binary.Uvarint(old[at:])
		}
		if last+uint32(step) > cut {
			break
		}
		if last, at = last+uint32(step), at+n; at > next {
			next += pace.Piece
			work.Spend(pace.Piece / 128)
		}
	}
	c.encoded = pace.Append(work, c.encoded, old[:at])
	previous := last
	if first, n := binary.Uvarint(f.positions); n > 0 {
		c.encoded = binary.AppendUvarint(c.encoded, first-uint64(last))
		c.encoded, previous = pace.Append(work, c.encoded, f.positions[n:]), f.last
	}
	if step, n := binary.Uvarint(old[at:]); n > 0 {
		c.encoded = binary.AppendUvarint(c.encoded, uint64(last+uint32(step)+c.position-cut-previous))
		c.encoded = pace.Append(work, c.encoded, old[at+n:])
	}
}
