package words

import (
	"cmp"
	"encoding/binary"
	"errors"
	"maps"
	"slices"

	"github.com/laurocaetano/foxtail/engine/search/query"
)

// Counts holds the corpus statistics needed to score one query: the number of documents, their total length, and each
// term's document frequency. Summing the Counts of several indexes gives the Counts of their union. The zero value is
// empty.
type Counts struct {
	Documents int64
	Length    int64

	having map[countKey]int64 // documents with a term or a tag
}

type countKey struct {
	step int
	text string // empty for a tag
}

// Counts returns the scoring statistics of the query for the index that s searches.
func (s *Search) Counts() (Counts, error) {
	c := Counts{Documents: s.x.stats.Documents, Length: s.x.stats.Length, having: map[countKey]int64{}}
	for _, st := range s.steps {
		if st.node.Kind == query.Tag && st.children == nil {
			if n := int64(s.match(st).GetCardinality()); n > 0 {
				c.having[countKey{step: st.number}] = n
			}
		}
		for _, k := range s.known(st) {
			t := st.terms[k.term]
			n := int64(s.x.words.Get(k.word).count)
			s.spend(10)
			if st.node.Kind != query.Word && t.mask != query.AllFields {
				// Count only the documents with the word in the requested fields. A shard that has the word only in
				// other fields does not expand the pattern to this word, and so could not count it.
				n = 0
				s.visit(s.x, k.word, t.mask, func(uint32) bool { n++; return true })
			}
			if n > 0 {
				c.having[countKey{st.number, t.text}] = n
			}
		}
	}
	return c, s.settle()
}

// Add adds o to c.
func (c *Counts) Add(o Counts) {
	c.Documents += o.Documents
	c.Length += o.Length
	if c.having == nil {
		c.having = make(map[countKey]int64, len(o.having))
	}
	for key, n := range o.having {
		c.having[key] += n
	}
}

// Check returns query.ErrTooManyExpansions if a pattern of the query matches more than query.MaxExpansions distinct
// words in c.
func (c *Counts) Check() error {
	words := map[int]int{}
	for key := range c.having {
		words[key.step]++
		if words[key.step] > query.MaxExpansions {
			return query.ErrTooManyExpansions
		}
	}
	return nil
}

const countsVersion = 1

// Append appends c to b in the form that ParseCounts reads. Equal counts give equal bytes.
func (c *Counts) Append(b []byte) []byte {
	b = append(b, countsVersion)
	for _, v := range [...]int64{c.Documents, c.Length, int64(len(c.having))} {
		b = binary.AppendUvarint(b, uint64(v))
	}
	for _, key := range slices.SortedFunc(maps.Keys(c.having), func(a, b countKey) int {
		return cmp.Or(cmp.Compare(a.step, b.step), cmp.Compare(a.text, b.text))
	}) {
		for _, v := range [...]int64{int64(key.step), c.having[key], int64(len(key.text))} {
			b = binary.AppendUvarint(b, uint64(v))
		}
		b = append(b, key.text...)
	}
	return b
}

var errBadCounts = errors.New("counts of words are damaged or of an unknown version")

// ParseCounts decodes the output of Counts.Append. Trailing bytes are an error.
func ParseCounts(b []byte) (Counts, error) {
	if len(b) == 0 || b[0] != countsVersion {
		return Counts{}, errBadCounts
	}

	b, ok := b[1:], true
	next := func(limit int64) int64 {
		v, n := binary.Uvarint(b)
		if ok = ok && n > 0 && v <= uint64(limit); !ok {
			return 0
		}
		b = b[n:]
		return int64(v)
	}

	// After the version come uvarints: the document count, the total length and the number of entries. Each entry has a
	// query step, a document count and a length-prefixed term. The argument of next is the largest valid value.
	c := Counts{Documents: next(1 << 48), Length: next(1 << 62), having: map[countKey]int64{}}
	for n := next(int64(len(b))); n > 0 && ok; n-- {
		step, documents, size := next(1<<30), next(1<<48), next(int64(len(b)))
		if ok = ok && size <= int64(len(b)); ok {
			c.having[countKey{int(step), string(b[:size])}] = documents
			b = b[size:]
		}
	}
	if !ok || len(b) > 0 {
		return Counts{}, errBadCounts
	}
	return c, nil
}
