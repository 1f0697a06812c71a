package words

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/tidwall/btree"

	"github.com/laurocaetano/foxtail/engine/search/query"
)

// Field describes a text field.
type Field struct {
	Weight               float64
	NoStem, IndexesEmpty bool
}

// Schema says how the texts of an index are read. It never changes.
type Schema struct {
	Fields    []Field // by query.Field.TextNumber
	StopWords *query.StopWords
	NoOffsets bool // positions are not kept: a phrase is found wherever its words are
	NoFreqs   bool // each word of a document counts once
}

// Text is a value of a text field.
type Text struct {
	Field int // its place in Schema.Fields
	Value []byte
}

// Index has the words of documents. One goroutine at a time may use it; see Freeze.
type Index struct {
	numbers *btree.Map[string, uint32] // of the words, and of stems behind stemMark
	words   pages[word]
	records pages[record]
	stats   Stats
	bytes   int64

	*writer // nil in a frozen copy
}

// writer has what only changes need.
type writer struct {
	now     epoch
	lookup  map[string]uint32 // the same as Index.numbers, but faster
	free    []uint32          // numbers of words that have gone
	tokens  tokenizer
	found   []found
	order   []uint64
	encoded []byte
}

// stemMark stands before a stem, which is indexed as a word of its own. No word has a control character.
const stemMark = "\x00"

type word struct {
	text string
	postings

	stem     string // with stemMark, or empty if it is the word itself; kept since stemmers are slow
	language Language
	hasStem  bool // stem is known, for language

	slot uint32 // during a Put, 1 + its place in writer.found; else 0
}

// found is a word of the document that is being put.
type found struct {
	fields      query.Mask
	count, last uint32
	positions   []byte
}

// Stats has the figures of an index. They depend on its contents alone.
type Stats struct {
	Documents int64
	Words     int64 // different words and stems
	Records   int64 // pairs of a word or stem and a document
	Positions int64
	Length    int64 // of all documents: their words, each times the weight of its field
}

// What a word, a document, and a word in a document take beside their texts and positions.
const (
	bytesPerWord     = 220
	bytesPerDocument = 80
	bytesPerRecord   = 19
)

// valueGap is the distance between the last word of a value and the first of the next value of the same field.
const valueGap = 100

// maxKept is the number of words, or bytes, up to which the buffers of a Put serve the next one.
const maxKept = 1 << 14

// New returns an empty index.
func New() *Index {
	return &Index{numbers: new(btree.Map[string, uint32]), writer: &writer{lookup: map[string]uint32{}}}
}

// Freeze returns, in constant time, a copy that never changes. Any number of goroutines may read it while x changes.
func (x *Index) Freeze() *Index {
	if x.writer == nil {
		return x
	}
	frozen := *x
	frozen.numbers, frozen.writer = x.numbers.Copy(), nil
	x.now++
	return &frozen
}

// Stats returns the figures of x.
func (x *Index) Stats() Stats { return x.stats }

// Bytes returns an estimate of the memory of x that depends on its contents alone.
func (x *Index) Bytes() int64 { return x.bytes }

// Put replaces the texts of a document. They come in the order of their fields, and are not kept. A document without
// texts must be put too, since scores depend on the number of documents. Numbers of documents should be small.
func (x *Index) Put(doc uint32, s *Schema, l Language, texts []Text) {
	r := record{isPresent: true}
	position, t := uint32(0), &x.tokens
	for i, text := range texts {
		f := s.Fields[text.Field]
		if i > 0 && texts[i-1].Field == text.Field {
			position = addUpTo(position, valueGap-1)
		}
		weight := uint32(1) // Redis counts in whole numbers
		if f.Weight > 1 {
			weight = uint32(min(f.Weight, math.MaxUint32))
		}
		if len(text.Value) == 0 {
			position = addUpTo(position, 1)
			if f.IndexesEmpty {
				r.length = addUpTo(r.length, weight)
				x.note(x.number(""), text.Field, position, weight)
			}
		}
		for t.reset(text.Value); t.next(); {
			number, isKnown := x.lookup[string(t.word)]
			if s.StopWords.Has(string(t.word)) {
				continue
			}
			if !isKnown {
				number = x.number(string(t.word))
			}
			position, r.length = addUpTo(position, 1), addUpTo(r.length, weight)
			w := x.note(number, text.Field, position, weight)
			r.positions++
			if f.NoStem || len(w.text) < minStemmed {
				continue
			}
			if stem := w.stemIn(l); stem != "" {
				x.note(x.number(stem), text.Field, position, stemWeight(f.Weight))
				r.positions++
			}
		}
	}
	t.text = nil
	x.encode(&r, s)
	x.replace(doc, r)
}

// stemWeight returns how much a stem counts in a field with the given weight.
func stemWeight(weight float64) uint32 {
	if w := float32(weight) * 0.2; w > 1 {
		return uint32(min(float64(w), math.MaxUint32))
	}
	return 1
}

func addUpTo(a, b uint32) uint32 { return uint32(min(uint64(a)+uint64(b), math.MaxUint32)) }

func (w *word) stemIn(l Language) string {
	if !w.hasStem || w.language != l {
		w.stem, w.language, w.hasStem = "", l, true
		if stem := l.stem(w.text); stem != w.text {
			w.stem = stemMark + stem
		}
	}
	return w.stem
}

// number returns that of a word, which it adds if it is new.
func (x *Index) number(text string) uint32 {
	number, ok := x.lookup[text]
	if ok {
		return number
	}
	number = uint32(len(x.lookup))
	if n := len(x.free); n > 0 {
		number, x.free = x.free[n-1], x.free[:n-1]
	}
	x.lookup[text] = number
	x.numbers.Set(text, number)
	x.words.edit(number, x.now).text = text
	x.stats.Words++
	x.bytes += bytesPerWord + int64(len(text))
	return number
}

// note takes one occurrence of a word in the document that is being put.
func (x *Index) note(number uint32, field int, position, weight uint32) *word {
	w := x.words.edit(number, x.now)
	if w.slot == 0 {
		n := len(x.found)
		x.found = slices.Grow(x.found, 1)[:n+1]
		x.found[n] = found{positions: x.found[n].positions[:0]}
		x.order = append(x.order, uint64(number)<<32|uint64(n))
		w.slot = uint32(n + 1)
	}
	f := &x.found[w.slot-1]
	f.positions = binary.AppendUvarint(f.positions, uint64(position-f.last))
	f.fields, f.count, f.last = f.fields.With(field), addUpTo(f.count, weight), position
	return w
}

// encode moves the words that were noted into r.
func (x *Index) encode(r *record, s *Schema) {
	slices.Sort(x.order)
	data := x.encoded[:0]
	r.entries = make([]entry, len(x.order))
	for i, pair := range x.order {
		number, f := uint32(pair>>32), &x.found[uint32(pair)]
		x.words.edit(number, x.now).slot = 0
		r.maxCount = max(r.maxCount, f.count)
		if s.NoFreqs {
			f.count = 1
		}
		for _, v := range [...]uint64{f.fields[0], f.fields[1], uint64(f.count)} {
			data = binary.AppendUvarint(data, v)
		}
		if !s.NoOffsets {
			data = append(data, f.positions...)
		}
		r.entries[i] = entry{number, uint32(len(data))}
	}
	if s.NoOffsets {
		r.positions = 0
	}
	r.data = slices.Clone(data)
	x.found, x.order, x.encoded = x.found[:0], x.order[:0], data
	if cap(data) > maxKept || cap(x.tokens.plain) > maxKept || r.length > maxKept {
		x.found, x.order, x.encoded, x.tokens = nil, nil, nil, tokenizer{}
	}
}

// Remove drops a document, if x has it.
func (x *Index) Remove(doc uint32) {
	if r := x.records.get(doc); r != nil && r.isPresent {
		x.replace(doc, record{})
	}
}

// replace changes only the postings in which the old and the new record of a document differ.
func (x *Index) replace(doc uint32, r record) {
	place := x.records.edit(doc, x.now)
	old := *place
	*place = r
	x.count(&old, -1)
	x.count(&r, 1)
	i := 0
	for j, e := range r.entries {
		for ; i < len(old.entries) && old.entries[i].word < e.word; i++ {
			x.drop(old.entries[i].word, doc)
		}
		w, fields := x.words.edit(e.word, x.now), shortMask(r.use(j).fields)
		if i < len(old.entries) && old.entries[i].word == e.word {
			if i++; shortMask(old.use(i-1).fields) == fields {
				continue
			}
			w.remove(doc, x.now)
		}
		w.add(posting{doc, fields}, x.now)
	}
	for _, e := range old.entries[i:] {
		x.drop(e.word, doc)
	}
}

// drop takes a document from a word, and a word without documents from the index.
func (x *Index) drop(number, doc uint32) {
	w := x.words.edit(number, x.now)
	if w.count > 1 {
		w.remove(doc, x.now)
		return
	}
	delete(x.lookup, w.text)
	x.numbers.Delete(w.text)
	x.free = append(x.free, number)
	x.stats.Words--
	x.bytes -= bytesPerWord + int64(len(w.text))
	*w = word{}
}

func (x *Index) count(r *record, sign int64) {
	if r.isPresent {
		x.stats.Documents += sign
		x.stats.Records += sign * int64(len(r.entries))
		x.stats.Positions += sign * int64(r.positions)
		x.stats.Length += sign * int64(r.length)
		x.bytes += sign * (bytesPerDocument + bytesPerRecord*int64(len(r.entries)) + int64(len(r.data)))
	}
}
