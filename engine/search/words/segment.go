package words

import (
	"errors"
	"fmt"

	"github.com/laurocaetano/foxtail/engine/search/query"
)

// Chinese is indexed without a dictionary: each Han character is a word. A word of a query becomes the sequence of its
// characters, which matches where they follow each other directly.

var (
	errChinesePattern = errors.New("Fuzzy and wildcard terms are not supported for Chinese words")
	errTooManyWords   = fmt.Errorf("Query is too long: the limit is %d terms", query.MaxParts)
)

// Segmenter splits the words of a query by the same rules that tokenize the indexed documents.
type Segmenter struct {
	Schema   *Schema
	Language Language // of the query
	// The index may have documents in Chinese, and documents in other languages.
	HasChinese, HasOthers bool
	Work                  func(steps int) // receives progress reports; must not be nil

	made int // nodes
	err  error
}

// Segment rewrites a freshly parsed query tree in place, splitting words at white space and Han characters. It does
// nothing under the rules of feature level 4.
func (g *Segmenter) Segment(root *query.Node) error {
	if !g.Schema.Level4 {
		g.segment(root)
	}
	return g.err
}

func (g *Segmenter) segment(n *query.Node) {
	g.Work(1 + len(n.Text)/64)
	switch {
	case n.Kind == query.Word:
		g.splitWord(n)
	case n.Kind.IsText():
		g.splitHan(n)
	case n.Kind == query.And && n.Exact:
		g.segmentPhrase(n)
	case n.Kind != query.Tag:
		for _, c := range n.Children {
			g.segment(c)
		}
	}
}

// segmentPhrase splits the words of a quoted phrase and makes the pieces direct children of n, so that their positions
// are compared exactly.
func (g *Segmenter) segmentPhrase(n *query.Node) {
	var all []*query.Node
	for _, c := range n.Children {
		wasWord := c.Kind == query.Word
		g.segment(c)
		switch {
		case wasWord && c.Kind == query.None:
		case wasWord && c.Kind == query.And:
			for _, part := range c.Children {
				if !part.Adjacent {
					all = append(all, part)
				} else {
					all, n.Adjacent = append(all, part.Children...), true
				}
			}
			n.Adjacent = n.Adjacent || c.Adjacent
		default:
			all = append(all, c)
		}
	}
	n.Children = all
	if len(all) == 0 {
		n.Kind = query.None
	}
}

// part returns a new node for a part of n.
func (g *Segmenter) part(n *query.Node, kind query.Kind, text []byte) *query.Node {
	g.made++
	if g.made > query.MaxParts {
		g.err = errTooManyWords
	}
	g.Work(1)
	return &query.Node{Kind: kind, Text: string(text), Mask: n.Mask, Weight: 1, Slop: -1}
}

// become makes n the And or Or of parts.
func become(n *query.Node, kind query.Kind, parts ...*query.Node) {
	n.Kind, n.Text, n.Children = kind, "", parts
	if len(parts) == 0 {
		n.Kind = query.None
	}
}

// splitWord replaces a word node that contains separators with an And of its pieces. Such a word comes from a
// parameter or a quoted string, or contains a non-ASCII separator.
func (g *Segmenter) splitWord(n *query.Node) {
	b := atSpaces
	if !g.HasOthers || g.Language == Chinese {
		b = atHan
	}

	var parts []*query.Node
	text, start := []byte(n.Text), 0
	for at := 0; at < len(text) && g.err == nil; {
		word, separator := b.cut(text[at:])
		end := at + word
		at = end + separator
		if start == 0 && end == len(text) {
			break
		}

		if separator > 0 || at == len(text) {
			if end > start && !g.Schema.StopWords.Has(string(text[start:end])) {
				parts = append(parts, g.part(n, query.Word, text[start:end]))
				g.splitHan(parts[len(parts)-1])
			}
			start = at
		}
		g.Work(1)
	}

	if start == 0 {
		// The word has no separator.
		g.splitHan(n)
	} else {
		become(n, query.And, parts...)
	}
}

// splitHan makes a word or pattern with Han characters match in the Chinese documents too.
func (g *Segmenter) splitHan(n *query.Node) {
	if !g.HasChinese && g.Language != Chinese {
		return
	}

	var parts []*query.Node
	text := []byte(n.Text)
	hasHan := false
	isCut := false
	for at := 0; at < len(text) && g.err == nil; g.Work(1) {
		word, separator := atHan.cut(text[at:])
		piece := text[at : at+word]
		_, isHan := atHan.at(piece)

		// Only the first and last pieces of a pattern keep its "*". A Han character is always a whole word.
		kind := query.Word
		switch {
		case isHan:
		case at == 0 && (n.Kind == query.Suffix || n.Kind == query.Infix):
			kind = query.Suffix
		case at+word == len(text) && (n.Kind == query.Prefix || n.Kind == query.Infix):
			kind = query.Prefix
		}
		if word > 0 && (kind != query.Word || !g.Schema.StopWords.Has(string(piece))) {
			parts = append(parts, g.part(n, kind, piece))
		}

		at += word + separator
		hasHan = hasHan || isHan
		isCut = isCut || word < len(text)
	}

	if hasHan || isCut && g.HasChinese {
		g.join(n, parts)
	}
}

// join rewrites n to match the sequence of characters in parts, the unsplit word, or either, depending on whether the
// index may hold Chinese documents, other documents, or both.
func (g *Segmenter) join(n *query.Node, parts []*query.Node) {
	isAffix := n.Kind != query.Fuzzy && n.Kind != query.Wildcard
	if !isAffix {
		if g.HasChinese && (g.Language == Chinese || !g.HasOthers) {
			g.err = errChinesePattern
		}
		return
	}

	whole, sequence := g.part(n, n.Kind, []byte(n.Text)), g.part(n, query.And, nil)
	if g.Language == Chinese && n.Kind == query.Word {
		whole.Kind = query.Infix // a document in another language has whole sentences as words
	}
	become(sequence, query.And, parts...)
	switch sequence.Exact, sequence.Adjacent = true, true; {
	case !g.HasChinese:
		n.Kind = whole.Kind
	case !g.HasOthers:
		become(n, query.And, parts...)
		n.Exact, n.Adjacent = true, true
	case len(parts) == 1 && parts[0].Text == n.Text:
		n.Kind = whole.Kind
	default:
		become(n, query.Or, sequence, whole)
	}
}
