package words

import (
	"errors"
	"slices"

	"github.com/laurocaetano/foxtail/engine/search/query"
)

// Style says what HIGHLIGHT and SUMMARIZE make of a text.
type Style struct {
	Highlights  bool
	Open, Close string // stand around each word of the query

	Summarizes bool
	Fragments  int    // the greatest number of them
	Length     int    // of the context of a fragment, in words
	Separator  string // stands behind each fragment
}

// DefaultStyle has Redis' defaults. It neither highlights nor summarizes.
var DefaultStyle = Style{Open: "<b>", Close: "</b>", Fragments: 3, Length: 20, Separator: "... "}

const (
	// fragmentGap is the greatest distance, in words, between two words of the query in one fragment.
	fragmentGap = 8
	// bytesPerContextWord turns Style.Length into bytes.
	bytesPerContextWord = 6
	// maxMarkup bounds the tags and separators that one text gets.
	maxMarkup = 16 << 20
)

var errTooMuchMarkup = errors.New("HIGHLIGHT/SUMMARIZE would add more than 16 MiB to one field")

// Marker finds the words of a query in texts. It needs no index and never changes.
type Marker struct {
	schema   *Schema
	terms    map[string]int // words and stems, with the number of the node that they stand for
	patterns []*query.Node
	hasStems bool
}

// NewMarker returns the marker of the words of a query, but for negated ones. As in Redis, it marks them in all
// fields, whatever fields the query names.
func NewMarker(root *query.Node, o Options) *Marker {
	m := &Marker{schema: o.Schema, terms: map[string]int{}}
	o.Work = nil
	q := &Query{Options: o}
	var add func(n *query.Node, isVerbatim bool)
	add = func(n *query.Node, isVerbatim bool) {
		switch isVerbatim = isVerbatim || n.Verbatim; {
		case n.Kind == query.Word:
			number := len(m.terms)
			for i, t := range q.withStems(n.Text, n.Mask.And(o.Mask), isVerbatim) {
				if _, ok := m.terms[t.text]; !ok {
					m.terms[t.text], m.hasStems = number, m.hasStems || i > 0
				}
			}
		case n.Kind.IsText():
			m.patterns = append(m.patterns, n)
		case n.Kind != query.Not && n.Kind != query.Tag:
			for _, c := range n.Children {
				add(c, isVerbatim)
			}
		}
	}
	add(root, o.Verbatim)
	return m
}

// mark is a word of the query in a text.
type mark struct {
	start, end, position int
	node                 int
}

// Append appends to b a value of a text field, with the number of that field, as the style shows it. l is the
// language of its document. work is as in Options.
func (m *Marker) Append(b, text []byte, field int, l Language, s Style, work func(int) error) ([]byte, error) {
	marks, err := m.find(text, field, l, work)
	if err != nil {
		return b, err
	}
	if !s.Highlights {
		s.Open, s.Close = "", ""
	}
	markup := int64(len(marks)) * int64(len(s.Open)+len(s.Close))
	if s.Summarizes {
		markup += int64(min(len(marks), s.Fragments)) * int64(len(s.Separator))
	}
	switch {
	case markup > maxMarkup:
		return b, errTooMuchMarkup
	case !s.Summarizes || s.Highlights && len(marks) == 0:
		return s.appendMarked(b, text, 0, len(text), marks), nil
	case len(marks) == 0:
		return s.appendHead(b, text), nil
	}
	return s.appendSummary(b, text, marks), nil
}

func (m *Marker) find(text []byte, field int, l Language, work func(int) error) (marks []mark, err error) {
	meter := Query{Options: Options{Work: work}}
	isStemmed := m.hasStems && field >= 0 && field < len(m.schema.Fields) && !m.schema.Fields[field].NoStem
	var t tokenizer
	t.reset(text)
	for position := 0; t.next() && meter.spend(1+len(t.word)/64); {
		word := string(t.word)
		if m.schema.StopWords.Has(word) {
			continue
		}
		position++
		node, ok := m.terms[word]
		if !ok && isStemmed && len(word) >= minStemmed && meter.spend(16) {
			if stem := l.stem(word); stem != word {
				node, ok = m.terms[stemMark+stem]
			}
		}
		for i := 0; !ok && i < len(m.patterns) && meter.spend(m.patterns[i].Cost(word)); i++ {
			node, ok = -1-i, m.patterns[i].Fits(word)
		}
		if ok {
			marks = append(marks, mark{t.start, t.end, position, node})
		}
	}
	return marks, meter.settle()
}

// appendMarked appends text[start:end], which holds the marks.
func (s Style) appendMarked(b, text []byte, start, end int, marks []mark) []byte {
	for _, m := range marks {
		b = append(append(b, text[start:m.start]...), s.Open...)
		b = append(append(b, text[m.start:m.end]...), s.Close...)
		start = m.end
	}
	return append(b, text[start:end]...)
}

// appendHead appends the summary of a text without words of the query: its start, up to the last separator.
func (s Style) appendHead(b, text []byte) []byte {
	words := int64(min(s.Length, len(text)))*int64(min(s.Fragments, len(text))) + 1
	from := len(b)
	b = squeeze(append(b, text[:min(words*bytesPerContextWord, int64(len(text)))]...), from)
	for len(b) > from+1 && !query.IsSeparator(b[len(b)-1]) {
		b = b[:len(b)-1]
	}
	for len(b) > from && isSpace(b[len(b)-1]) {
		b = b[:len(b)-1]
	}
	return b
}

// fragment is a row of marks that stand close to each other.
type fragment struct {
	marks      []mark
	start, end int
	nodes      int // how many different ones it has
}

// bestFragments returns those with most words of the query, in the order of the text.
func bestFragments(marks []mark, limit int) (fragments []fragment) {
	seenIn := map[int]int{} // by node: 1 + the last fragment that has it
	first := 0
	for i, m := range marks {
		if i == 0 || m.position-marks[i-1].position > fragmentGap {
			fragments, first = append(fragments, fragment{start: m.start}), i
		}
		f := &fragments[len(fragments)-1]
		if f.marks, f.end = marks[first:i+1], m.end; seenIn[m.node] != len(fragments) {
			seenIn[m.node] = len(fragments)
			f.nodes++
		}
	}
	slices.SortStableFunc(fragments, func(a, b fragment) int { return b.nodes - a.nodes })
	fragments = fragments[:min(limit, len(fragments))]
	slices.SortFunc(fragments, func(a, b fragment) int { return a.start - b.start })
	return fragments
}

func (s Style) appendSummary(b, text []byte, marks []mark) []byte {
	fragments := bestFragments(marks, s.Fragments)
	for i, f := range fragments {
		low, high := 0, len(text)-1
		if i > 0 {
			low = fragments[i-1].end
		}
		if i+1 < len(fragments) {
			high = fragments[i+1].start
		}
		start, end := f.start, f.end
		between := f.marks[len(f.marks)-1].position - f.marks[0].position + 1 - len(f.marks)
		if s.Length > between {
			reach := min((s.Length-between)/2, len(text)) * bytesPerContextWord
			start, end = widen(text, f, max(low, f.start-reach), min(high, f.end+reach))
		}
		b = append(squeeze(s.appendMarked(b, text, start, end, f.marks), len(b)), s.Separator...)
	}
	return b
}

// widen returns the bounds of a fragment with its context. As in Redis, the words at low and high are left out,
// also where they are whole.
func widen(text []byte, f fragment, low, high int) (start, end int) {
	for _, isSeparator := range [...]bool{false, true} {
		for low < f.start && query.IsSeparator(text[low]) == isSeparator {
			low++
		}
		for high > f.end && query.IsSeparator(text[high]) == isSeparator {
			high--
		}
	}
	return low, high + 1
}

// squeeze turns each row of spaces in b[from:] into one blank.
func squeeze(b []byte, from int) []byte {
	out := b[:from]
	for _, c := range b[from:] {
		if !isSpace(c) {
			out = append(out, c)
		} else if len(out) == from || out[len(out)-1] != ' ' {
			out = append(out, ' ')
		}
	}
	return out
}

func isSpace(c byte) bool { return c == ' ' || c >= '\t' && c <= '\r' }
