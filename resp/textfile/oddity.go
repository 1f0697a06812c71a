package textfile

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Oddity describes the first character in s that is invisible or easily confused with another, such as a typographic
// quote. It returns "" if there is none. The description reveals nothing else about s, which may be a secret.
func Oddity(s string) string {
	for i, r := range s {
		switch {
		case r == utf8.RuneError && !strings.HasPrefix(s[i:], "\ufffd"):
			return "a byte that is not UTF-8"
		case r == 0:
			return "a zero byte, which suggests the encoding UTF-16"
		case r == '\r' || r == '\n':
			return "a line end"
		case r == '\ufeff':
			return "a byte-order mark"
		case strings.ContainsRune("‘’‚“”„«»", r):
			return fmt.Sprintf("a typographic quote (%U)", r)
		case r >= '\u2010' && r <= '\u2015' || r == '\u2212':
			return fmt.Sprintf("a typographic dash (%U)", r)
		case r > unicode.MaxASCII && unicode.IsSpace(r):
			return fmt.Sprintf("a non-ASCII space (%U)", r)
		case r != '\t' && unicode.IsControl(r) || unicode.Is(unicode.Cf, r):
			return fmt.Sprintf("an invisible character (%U)", r)
		}
	}
	return ""
}
