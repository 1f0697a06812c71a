package words

import (
	"unicode/utf8"

	"github.com/laurocaetano/foxtail/engine/search/query"
)

// breaks selects where words end, beside the ASCII separators of query.IsSeparator.
type breaks uint8

const (
	atSpaces   breaks = iota // at all white space
	atHan                    // also at Chinese punctuation, and each Han character is a word
	atNoOthers               // only at ASCII separators, as in feature level 4
)

func (s *Schema) breaksFor(l Language) breaks {
	switch {
	case s.Level4:
		return atNoOthers
	case l == Chinese:
		return atHan
	}
	return atSpaces
}

// mayBreak has the first bytes of all characters for which breaks.at returns a length.
var mayBreak = func() (t [256]bool) {
	for c := range t {
		t[c] = c >= '\n' && c <= '\r' || c == 0xc2 || c >= 0xe1
	}
	return t
}()

// at returns the length of the character at the start of text if that character ends a word, or else 0. If isWord is
// false, the character is a separator. The ranges are written out, because the tables of Go change with its version.
func (b breaks) at(text []byte) (length int, isWord bool) {
	if b == atNoOthers {
		return 0, false
	}
	switch r, n := utf8.DecodeRune(text); {
	case r >= '\n' && r <= '\r', r == 0x85, r == 0xa0, r == 0x1680, r >= 0x2000 && r <= 0x200a,
		r == 0x2028, r == 0x2029, r == 0x202f, r == 0x205f, r == 0x3000:
		return n, false // white space
	case b != atHan:
	case r >= 0x3005 && r <= 0x3007, r >= 0x3400 && r <= 0x9fff, r >= 0xf900 && r <= 0xfaff,
		r >= 0x20000 && r <= 0x3ffff:
		return n, true // Han characters
	case r == 0xb7, r >= 0x2010 && r <= 0x2027, r >= 0x3001 && r <= 0x301f, r >= 0xfe30 && r <= 0xfe6f,
		r >= 0xff01 && r <= 0xff0f, r >= 0xff1a && r <= 0xff20, r >= 0xff3b && r <= 0xff40, r >= 0xff5b && r <= 0xff65:
		return n, false // the punctuation of Chinese text
	}
	return 0, false
}

// separates reports whether text begins with a separator.
func (b breaks) separates(text []byte) bool {
	length, isWord := b.at(text)
	return query.IsSeparator(text[0]) || length > 0 && !isWord
}

// cut returns the length of the first word of text, and that of a separator behind the word. The word may be empty.
// Unlike the tokenizer, cut takes ASCII separators for letters, because a query has escaped them.
func (b breaks) cut(text []byte) (word, separator int) {
	for ; word < len(text); word++ {
		if !mayBreak[text[word]] {
			continue
		}
		switch length, isWord := b.at(text[word:]); {
		case length == 0:
		case !isWord:
			return word, length
		case word == 0:
			// A Han character is a word by itself.
			return length, 0
		default:
			return word, 0
		}
	}
	return word, 0
}
