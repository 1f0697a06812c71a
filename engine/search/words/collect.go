package words

import (
	"encoding/binary"
	"hash/maphash"
	"math"
	"slices"
	"sync"
	"unsafe"

	"github.com/laurocaetano/foxtail/engine/search/internal/pace"
)

// valueGap is the distance between the last word of a value and the first of the next value of the same field.
const valueGap = 100

// maxKept limits the buffer sizes, in words or bytes, of a collector that is returned to the pool for reuse.
const maxKept = 1 << 14

// foundChunk is the size of the chunks of collector.found. One slice would take too long to grow for a large document.
const foundChunk = 256

// collector tokenizes the texts of one document and gathers the occurrences of each word. All indexes share a pool of
// collectors, so that a small index needs no buffers of its own.
type collector struct {
	x        *Index
	schema   *Schema
	language Language

	position, length, positions uint32 // the current word position, and running totals for the record

	tokens  tokenizer
	found   []*[foundChunk]found
	count   int      // the number of entries used in found
	order   []uint64 // a word's number in the upper half, and its place in found
	encoded []byte
	ends    fieldEnds
}

// found accumulates the occurrences of one word while a document is tokenized.
type found struct {
	use
	word, last uint32
}

var collectors = sync.Pool{New: func() any { return new(collector) }}

func (x *Index) collector(s *Schema, l Language) *collector {
	c := collectors.Get().(*collector)
	c.x, c.schema, c.language, c.tokens.work = x, s, l, x.work
	c.tokens.breaks = s.breaksFor(l)
	return c
}

func (c *collector) release() {
	if c.count > maxKept || c.positions > maxKept || cap(c.encoded) > 8*maxKept || cap(c.tokens.plain) > maxKept {
		return
	}

	*c = collector{
		tokens: tokenizer{word: c.tokens.word, plain: c.tokens.plain},
		found:  c.found, order: c.order[:0], encoded: c.encoded[:0], ends: c.ends[:0],
	}
	collectors.Put(c)
}

func (c *collector) at(i uint32) *found { return &c.found[i/foundChunk][i%foundChunk] }

// read tokenizes text and records its words. follows is true if text is not the first value of its field.
func (c *collector) read(text Text, follows bool) {
	x := c.x
	t := &c.tokens
	f := c.schema.Fields[text.Field]
	if follows {
		c.position = addUpTo(c.position, valueGap-1)
	}

	weight := uint32(1) // Redis counts in whole numbers
	if f.Weight > 1 {
		weight = uint32(min(f.Weight, math.MaxUint32))
	}

	x.work.Spend(1)
	if len(text.Value) == 0 {
		c.position = addUpTo(c.position, 1)
		if f.IndexesEmpty {
			c.length = addUpTo(c.length, weight)
			c.note(x.number(""), text.Field, weight)
		}
	}

	for t.reset(text.Value); t.next(); {
		x.work.Spend(1 + len(t.word)/64)
		token := unsafe.String(unsafe.SliceData(t.word), len(t.word)) // number copies a new word
		if c.schema.StopWords.Has(token) {
			continue
		}

		c.position, c.length = addUpTo(c.position, 1), addUpTo(c.length, weight)
		w := c.note(x.number(token), text.Field, weight)
		c.positions++
		if !f.NoStem && len(w.text) >= minStemmed {
			c.noteStem(w, text.Field, stemWeight(f.Weight))
		}
	}

	mayDifferAtLaterLevels := c.schema.Level4 && (t.sawBreak || c.language == Chinese)
	x.dependsOnLevel = x.dependsOnLevel || mayDifferAtLaterLevels
}

// noteStem records an occurrence of w's stem at the current position, unless the stem equals the word.
func (c *collector) noteStem(w *word, field int, weight uint32) {
	// Adding the stem to the dictionary can invalidate w, so slot (the word's place in c, plus 1) is saved here.
	x, slot := c.x, w.slot
	isNew := !w.hasStem || w.language != c.language
	if isNew {
		w.stem, w.language, w.hasStem = "", c.language, true
		if stem := c.language.stem(w.text); stem != w.text {
			w.stem = stemMark + stem
		}
		x.work.Spend(4)
	}

	if w.stem == "" {
		return
	}
	text := c.note(x.number(w.stem), field, weight).text
	c.positions++
	if isNew { // the words with one stem share its bytes
		x.word(c.at(slot - 1).word).stem = text
	}
}

// stemWeight returns how much a stem counts in a field with the given weight.
func stemWeight(weight float64) uint32 {
	if w := float32(weight) * 0.2; w > 1 {
		return uint32(min(float64(w), math.MaxUint32))
	}
	return 1
}

func addUpTo(a, b uint32) uint32 { return uint32(min(uint64(a)+uint64(b), math.MaxUint32)) }

// include makes sure that c.found has an entry for the word with the given number, without recording an occurrence.
func (c *collector) include(number uint32) *word {
	w := c.x.word(number)
	if w.slot == 0 {
		if c.count == len(c.found)*foundChunk {
			c.found = append(c.found, new([foundChunk]found))
		}
		f := c.at(uint32(c.count))
		*f = found{use: use{positions: f.positions[:0]}, word: number}
		if cap(f.positions) > 64 {
			f.positions = nil
		}
		c.count++
		w.slot = uint32(c.count)
	}
	return w
}

// note records an occurrence of the word with the given number at the current position.
func (c *collector) note(number uint32, field int, weight uint32) *word {
	w := c.include(number)
	f := c.at(w.slot - 1)
	f.positions = binary.AppendUvarint(f.positions, uint64(c.position-f.last))
	f.fields = f.fields.With(field)
	f.count = addUpTo(f.count, weight)
	f.last = c.position
	return w
}

// inOrder yields the words that were found, in the order of their numbers. It may be called only once.
func (c *collector) inOrder(yield func(*found) bool) {
	work := c.x.work
	c.order = slices.Grow(c.order, c.count)
	for i := range uint32(c.count) {
		// The word number is in the upper half and the place in c in the lower half, so an integer sort orders the
		// words.
		c.order = append(c.order, uint64(c.at(i).word)<<32|uint64(i))
		c.x.word(c.at(i).word).slot = 0
		work.Spend(1)
	}

	pace.Sort(c.order, func(comparisons int) bool {
		work.Spend(comparisons / 32)
		return true
	})
	for _, pair := range c.order {
		work.Spend(1)
		if !yield(c.at(uint32(pair))) {
			return
		}
	}
}

// record encodes the collected words as the document's record.
func (c *collector) record() record {
	r := record{positions: c.positions}
	r.entries = make([]entry, 0, c.count)
	for f := range c.inOrder {
		r.maxCount = max(r.maxCount, f.count)
		if c.schema.NoFreqs {
			f.count = 1
		}
		c.encoded = f.appendHead(c.encoded)
		if !c.schema.NoOffsets {
			c.encoded = pace.Append(c.x.work, c.encoded, f.positions)
		}
		r.entries = append(r.entries, entry{f.word, uint32(len(c.encoded))})
	}
	if c.schema.NoOffsets {
		r.positions = 0
	}
	c.encoded = append(c.encoded, c.ends...)
	r.data = pace.Append(c.x.work, nil, c.encoded)
	return r
}

// contentOf returns a non-zero hash of a document's language and texts, which Put uses to detect unchanged documents.
func contentOf(l Language, texts []Text, work *pace.Meter) uint64 {
	sum := uint64(l)
	for _, text := range texts {
		sum = maphash.Comparable(seed, [3]uint64{sum, uint64(text.Field), uint64(len(text.Value))})
		for piece := range slices.Chunk(text.Value, pace.Piece) {
			sum = maphash.Comparable(seed, [2]uint64{sum, maphash.Bytes(seed, piece)})
			work.Spend(1 + len(piece)/(4*pace.StepBytes))
		}
	}
	return max(sum, 1)
}
