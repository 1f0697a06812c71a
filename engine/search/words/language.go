package words

import (
	"unicode/utf8"

	"github.com/blevesearch/snowballstem"
	"github.com/blevesearch/snowballstem/arabic"
	"github.com/blevesearch/snowballstem/danish"
	"github.com/blevesearch/snowballstem/dutch"
	"github.com/blevesearch/snowballstem/english"
	"github.com/blevesearch/snowballstem/finnish"
	"github.com/blevesearch/snowballstem/french"
	"github.com/blevesearch/snowballstem/german"
	"github.com/blevesearch/snowballstem/hungarian"
	"github.com/blevesearch/snowballstem/irish"
	"github.com/blevesearch/snowballstem/italian"
	"github.com/blevesearch/snowballstem/norwegian"
	"github.com/blevesearch/snowballstem/portuguese"
	"github.com/blevesearch/snowballstem/romanian"
	"github.com/blevesearch/snowballstem/russian"
	"github.com/blevesearch/snowballstem/spanish"
	"github.com/blevesearch/snowballstem/swedish"
	"github.com/blevesearch/snowballstem/tamil"
	"github.com/blevesearch/snowballstem/turkish"

	"github.com/laurocaetano/foxtail/engine/search/query"
)

// Language chooses how words are reduced to their stems. The zero value is English.
type Language uint8

// Chinese has no spaces between its words (segment.go).
const Chinese Language = 5

// languages lists the languages that Redis supports. If a language has no stemmer here, its words match only exactly.
var languages = [...]struct {
	name string
	stem func(*snowballstem.Env) bool
}{
	{"english", english.Stem},
	{"arabic", arabic.Stem},
	{"armenian", nil},
	{"basque", nil},
	{"catalan", nil},
	Chinese: {"chinese", nil},
	{"danish", danish.Stem},
	{"dutch", dutch.Stem},
	{"finnish", finnish.Stem},
	{"french", french.Stem},
	{"german", german.Stem},
	{"greek", nil},
	{"hindi", nil},
	{"hungarian", hungarian.Stem},
	{"indonesian", nil},
	{"irish", irish.Stem},
	{"italian", italian.Stem},
	{"lithuanian", nil},
	{"malay", nil},
	{"nepali", nil},
	{"norwegian", norwegian.Stem},
	{"portuguese", portuguese.Stem},
	{"romanian", romanian.Stem},
	{"russian", russian.Stem},
	{"serbian", nil},
	{"spanish", spanish.Stem},
	{"swedish", swedish.Stem},
	{"tagalog", nil},
	{"tamil", tamil.Stem},
	{"turkish", turkish.Stem},
	{"yiddish", nil},
}

// ParseLanguage returns the language with the name, in any case.
func ParseLanguage(name string) (Language, bool) {
	name = query.Lower(name)
	for i, l := range languages {
		if l.name == name {
			return Language(i), true
		}
	}
	return 0, false
}

func (l Language) String() string { return languages[l].name }

const (
	// minStemmed is the length in bytes below which a word of a document is indexed without its stem.
	minStemmed = 4
	// maxStemmed is the length in bytes above which a word is its own stem. Stemmers copy the word at each change.
	maxStemmed = 256
)

func (l Language) hasStems() bool { return languages[l].stem != nil }

func (l Language) stem(word string) string {
	if !l.hasStems() || len(word) > maxStemmed || !utf8.ValidString(word) {
		return word
	}
	env := snowballstem.NewEnv(word)
	languages[l].stem(env)
	return env.Current()
}
