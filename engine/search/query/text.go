package query

import (
	"slices"
	"sort"
	"strconv"
	"strings"
	"unicode/utf8"
)

var separators = func() (is [256]bool) {
	for _, c := range []byte(" \t!\"#$%&'()*+,-./:;<=>?@[]^`{|}~") {
		is[c] = true
	}
	return is
}()

// IsSeparator reports whether c ends a word of a document, unless a backslash stands before it.
func IsSeparator(c byte) bool { return separators[c] }

// Lower returns s in lower case. Bytes that are not UTF-8 stay. Unlike strings.ToLower, it gives the same
// result with every version of Go.
func Lower(s string) string {
	for i := range len(s) {
		if s[i] >= utf8.RuneSelf || s[i]-'A' < 26 {
			return string(AppendLower(make([]byte, 0, len(s)), []byte(s)))
		}
	}
	return s
}

// AppendLower appends the lowercase form of text to b, by the same rules as Lower.
func AppendLower(b, text []byte) []byte {
	for i := 0; i < len(text); {
		c := text[i]
		if c-'A' < 26 {
			c += 'a' - 'A'
		}
		r, n := rune(c), 1
		if c >= utf8.RuneSelf {
			r, n = utf8.DecodeRune(text[i:])
		}
		switch {
		case n == 1:
			b = append(b, c)
		case r == 'İ': // the one letter whose lower case is two
			b = append(b, "i\u0307"...)
		default:
			b = utf8.AppendRune(b, lowerRune(r))
		}
		i += n
	}
	return b
}

func lowerRune(r rune) rune {
	i := sort.Search(len(capitals), func(i int) bool { return capitals[i].last >= r })
	if i < len(capitals) {
		if c := capitals[i]; r >= c.first && (r-c.first)%c.step == 0 {
			return r + c.shift
		}
	}
	return r
}

// StopWords is a set of words that are neither indexed nor looked for. It never changes; nil is the empty set.
type StopWords struct {
	list    []string
	set     map[string]bool
	longest int
}

// DefaultStopWords is the stop word list of an index that was created without STOPWORDS.
var DefaultStopWords = NewStopWords(strings.Fields(`a an and are as at be but by for if in into is it no not of
	on or such that the their then there these they this to was will with`))

// NewStopWords returns the set of the words, in lower case.
func NewStopWords(words []string) *StopWords {
	s := &StopWords{set: make(map[string]bool, len(words))}
	for _, w := range words {
		if w = Lower(w); !s.set[w] {
			s.set[w], s.list, s.longest = true, append(s.list, w), max(s.longest, len(w))
		}
	}
	slices.Sort(s.list)
	return s
}

// List returns the words in ascending order. The caller must not change them.
func (s *StopWords) List() []string {
	if s == nil {
		return nil
	}
	return s.list
}

// Has reports whether word, which is in lower case, is a stop word.
func (s *StopWords) Has(word string) bool { return s != nil && len(word) <= s.longest && s.set[word] }

// ParseNumber returns the value of a decimal number, or of "inf" or "infinity" in any case, with or without a
// sign. It refuses NaN and numbers too large for a float64.
func ParseNumber(s string) (float64, bool) {
	v, err := strconv.ParseFloat(s, 64)
	if err != nil || v != v || strings.ContainsAny(s, "xX_") {
		return 0, false
	}
	return v, true
}
