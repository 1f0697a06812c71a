package words

import (
	"cmp"
	"errors"
	"slices"
	"unicode/utf8"

	"github.com/laurocaetano/foxtail/engine/search/internal/pace"
	"github.com/laurocaetano/foxtail/engine/search/query"
)

// Style holds the formatting options of HIGHLIGHT and SUMMARIZE.
type Style struct {
	Highlights  bool
	Open, Close string // the tags inserted before and after each matched word

	Summarizes bool
	Fragments  int    // the maximum number of fragments in a summary
	Length     int    // the size of a fragment's context, in words
	Separator  string // appended to each fragment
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
	runs     [][]*query.Node // the characters of Chinese words, which are marked only together
	hasStems bool
}

// NewMarker returns a Marker for all non-negated words of a query. As in Redis, the words are marked in every field,
// even if the query restricts them to some fields. Errors from o.Work are ignored.
func NewMarker(root *query.Node, o Options) *Marker {
	m := &Marker{schema: o.Schema, terms: map[string]int{}}
	q := &Query{Options: o}

	var add func(n *query.Node, isVerbatim bool)
	add = func(n *query.Node, isVerbatim bool) {
		switch isVerbatim = isVerbatim || n.Verbatim; {
		case n.Adjacent && len(n.Children) > 1 && !slices.ContainsFunc(n.Children, isComposite):
			// A run is the sequence of characters of a Chinese word, which are marked only together.
			m.runs = append(m.runs, n.Children)
		case n.Kind == query.Word:
			// A word and its stems, which follow the word in the list, share a number and so count as one query term.
			number := len(m.terms)
			for i, t := range q.withStems(n.Text, n.Mask.And(o.Mask), isVerbatim) {
				if _, ok := m.terms[t.text]; !ok {
					m.terms[t.text] = number
					m.hasStems = m.hasStems || i > 0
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

func isComposite(n *query.Node) bool { return !n.Kind.IsText() }

// mark is the byte range of one occurrence of a query word in a text.
type mark struct{ start, end uint32 }

// fragment is a passage of a text in which query words occur close together. It is a candidate for the summary.
type fragment struct {
	start, end  int
	first, last int // positions
	words       int
	nodes       int // the number of distinct query terms in the fragment
	marks       int // where its marks begin, if they are kept
}

// marking is one call of Marker.Append. Its memory does not grow with the text beyond maxMarkup.
type marking struct {
	Style
	text   []byte
	breaks breaks
	meter  Query
	pace   pace.Meter

	words     int         // the occurrences of query words found so far
	marks     []mark      // the ranges of those occurrences; empty unless they get tags
	fragments []fragment  // the best ones so far and the latest ones, if the style summarizes
	begun     int         // the number of fragments started so far
	seenIn    map[int]int // by node: the last fragment that has it, counted from 1
}

// Append highlights or summarizes text according to s, and appends the result to b. field is the number of the text
// field, and l is the document's language. work receives progress reports like Options.Work.
func (m *Marker) Append(b, text []byte, field int, l Language, s Style, work func(int) error) ([]byte, error) {
	if !s.Highlights {
		s.Open, s.Close = "", ""
	}
	k := &marking{Style: s, text: text, meter: Query{Options: Options{Work: work}}, seenIn: map[int]int{}}
	k.breaks = m.schema.breaksFor(l)
	k.pace.Report = func(steps int) { k.meter.spend(16 * steps) }

	m.find(k, field, l)
	if k.meter.settle() != nil {
		return b, k.meter.err
	}

	switch {
	case !s.Summarizes || s.Highlights && k.words == 0:
		b = k.appendMarked(b, 0, len(text), k.marks)
	case k.words == 0:
		b = k.appendHead(b)
	default:
		b = k.appendSummary(b)
	}
	return b, k.meter.settle()
}

// find records in k each word of k.text that matches the query. Each query term has a distinct number: words count up
// from 0, and patterns count down from -1, followed by Chinese character sequences (m.runs).
func (m *Marker) find(k *marking, field int, l Language) {
	meter := &k.meter
	isInSchema := field >= 0 && field < len(m.schema.Fields)
	isStemmed := m.hasStems && isInSchema && !m.schema.Fields[field].NoStem
	t := tokenizer{work: &k.pace, breaks: k.breaks}
	t.reset(k.text)

	for position := 0; t.next() && meter.spend(4+len(t.word)/64); {
		word := string(t.word)
		if m.schema.StopWords.Has(word) {
			continue
		}

		position++
		start := t.start
		if run := m.findRun(k, &t, word); run >= 0 {
			k.add(start, t.end, position, -1-len(m.patterns)-run)
			continue
		}

		node, ok := m.terms[word]
		mayHaveStem := isStemmed && len(word) >= minStemmed
		if !ok && mayHaveStem && meter.spend(stemSteps) {
			if stem := l.stem(word); stem != word {
				node, ok = m.terms[stemMark+stem]
			}
		}
		for i := 0; !ok && i < len(m.patterns) && meter.err == nil; i++ {
			node, ok = -1-i, m.patterns[i].FitsCounting(word, meter.spend)
		}

		if ok {
			k.add(t.start, t.end, position, node)
		}
	}
}

// findRun looks for a multi-character Chinese query word that starts at the tokenizer's current word. It returns the
// index of the first match in m.runs and advances t to the end of the match, or returns -1.
func (m *Marker) findRun(k *marking, t *tokenizer, word string) int {
	for i, run := range m.runs {
		if !run[0].FitsCounting(word, k.meter.spend) {
			continue
		}
		ahead := tokenizer{breaks: t.breaks, text: t.text, at: t.at, work: t.work}
		for run = run[1:]; len(run) > 0 && ahead.next() && k.meter.spend(8); {
			if next := string(ahead.word); run[0].FitsCounting(next, k.meter.spend) {
				run = run[1:]
			} else if !m.schema.StopWords.Has(next) {
				break
			}
		}
		if len(run) == 0 {
			t.at, t.end = ahead.at, ahead.end
			return i
		}
	}
	return -1
}

// add records that a query word occurs at text[start:end], and updates the marks and summary fragments.
// position is the word's position in the text, and node identifies the query term.
func (k *marking) add(start, end, position, node int) {
	k.words++
	markup := int64(k.words) * int64(len(k.Open)+len(k.Close))
	if k.Summarizes {
		markup += int64(min(k.words, k.Fragments)) * int64(len(k.Separator))
		if n := len(k.fragments); n == 0 || position-k.fragments[n-1].last > fragmentGap {
			if n > 2*k.Fragments+64 {
				k.keepBest()
			}
			k.fragments = append(k.fragments, fragment{start: start, first: position, marks: len(k.marks)})
			k.begun++
		}
		f := &k.fragments[len(k.fragments)-1]
		f.end, f.last, f.words = end, position, f.words+1
		// f.nodes counts distinct terms. k.begun numbers the current fragment, and k.seenIn has each term's last
		// fragment.
		if k.seenIn[node] != k.begun {
			k.seenIn[node] = k.begun
			f.nodes++
		}
	}
	if markup > maxMarkup {
		k.meter.fail(errTooMuchMarkup)
	} else if len(k.Open)+len(k.Close) > 0 {
		k.marks = append(k.marks, mark{uint32(start), uint32(end)})
	}
}

// keepBest keeps the k.Fragments fragments with the most distinct query terms. Earlier fragments win ties.
func (k *marking) keepBest() {
	better := func(a, b fragment) int { return cmp.Or(b.nodes-a.nodes, a.start-b.start) }
	pace.SortFunc(k.fragments, better, k.meter.spend)
	k.fragments = k.fragments[:min(k.Fragments, len(k.fragments))]
}

// appendMarked appends text[start:end] to b, with highlight tags around each mark. All marks must lie in that range.
func (k *marking) appendMarked(b []byte, start, end int, marks []mark) []byte {
	b = slices.Grow(b, end-start+len(marks)*(len(k.Open)+len(k.Close)))
	for _, m := range marks {
		b = append(pace.Append(&k.pace, b, k.text[start:m.start]), k.Open...)
		b = append(append(b, k.text[m.start:m.end]...), k.Close...)
		start = int(m.end)
		k.meter.spend(2)
	}
	return pace.Append(&k.pace, b, k.text[start:end])
}

// appendHead appends the summary of a text without words of the query: its start, up to the last separator.
func (k *marking) appendHead(b []byte) []byte {
	text := k.text
	words := int64(min(k.Length, len(text)))*int64(min(k.Fragments, len(text))) + 1
	from := len(b)
	end := int(min(words*bytesPerContextWord, int64(len(text))))
	if k.breaks == atHan {
		end = k.characterEnd(end)
	}

	b = k.squeeze(pace.Append(&k.pace, b, text[:end]), from)
	for k.breaks != atHan && len(b) > from+1 && !query.IsSeparator(b[len(b)-1]) {
		b = b[:len(b)-1]
		k.tick(len(b))
	}
	for len(b) > from && isSpace(b[len(b)-1]) {
		b = b[:len(b)-1]
	}
	return b
}

// tick reports work once every pace.Piece bytes of a loop over text. at is the current byte offset.
func (k *marking) tick(at int) {
	if at%pace.Piece == pace.Piece-1 {
		k.meter.spend(pace.Piece / 8)
	}
}

// appendSummary appends the best fragments in text order, each with surrounding context and a separator.
func (k *marking) appendSummary(b []byte) []byte {
	k.keepBest()
	text, fragments := k.text, k.fragments
	pace.SortFunc(fragments, func(a, b fragment) int { return a.start - b.start }, k.meter.spend)

	for i := 0; i < len(fragments) && k.meter.err == nil; i++ {
		f := fragments[i]
		low := 0
		high := len(text) - 1
		if i > 0 {
			low = fragments[i-1].end
		}
		if i+1 < len(fragments) {
			high = fragments[i+1].start
		}

		// The unmatched words inside the fragment count toward k.Length. The rest is divided between its two sides.
		start, end := f.start, f.end
		if between := f.last - f.first + 1 - f.words; k.Length > between {
			reach := min((k.Length-between)/2, len(text)) * bytesPerContextWord
			start, end = k.widen(f, max(low, f.start-reach), min(high, f.end+reach))
			k.meter.spend(4 + min(reach, high-low)/4)
		}

		var marks []mark
		if k.marks != nil {
			marks = k.marks[f.marks:][:f.words]
		}
		b = append(k.squeeze(k.appendMarked(b, start, end, marks), len(b)), k.Separator...)
	}
	return b
}

// widen returns the byte range of fragment f with its surrounding context, which is limited by the offsets low and
// high. As in Redis, the words at those offsets are omitted even if they are complete.
func (k *marking) widen(f fragment, low, high int) (start, end int) {
	if k.breaks == atHan {
		return min(k.characterEnd(low), f.start), max(k.characterEnd(high+1), f.end)
	}
	// Both ends move inward, first past the word at the limit and then past the adjacent separators.
	for _, isSeparator := range [...]bool{false, true} {
		for low < f.start && k.breaks.separates(k.text[low:]) == isSeparator {
			low++
		}
		for high > f.end && k.breaks.separates(k.text[high:]) == isSeparator {
			high--
		}
	}
	if k.breaks == atNoOthers {
		return low, high + 1
	}
	return min(k.characterEnd(low), f.start), k.characterEnd(high + 1)
}

// characterEnd rounds a byte offset in the text up to the nearest UTF-8 character boundary.
func (k *marking) characterEnd(at int) int {
	for last := min(at+utf8.UTFMax-1, len(k.text)); at < last && !utf8.RuneStart(k.text[at]); {
		at++
	}
	return at
}

// squeeze turns each row of spaces in b[from:] into one blank.
func (k *marking) squeeze(b []byte, from int) []byte {
	out := b[:from]
	for i, c := range b[from:] {
		k.tick(i)
		if !isSpace(c) {
			out = append(out, c)
		} else if len(out) == from || out[len(out)-1] != ' ' {
			out = append(out, ' ')
		}
	}
	return out
}

func isSpace(c byte) bool { return c == ' ' || c >= '\t' && c <= '\r' }
