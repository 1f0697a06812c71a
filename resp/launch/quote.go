package launch

import (
	"fmt"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Names, hosts and paths come from users. They pass through Quote on their way into a suggested command, and through
// Printable on their way to a terminal.

var plainWord = regexp.MustCompile(`^[\w@%+=:,./-]+$`)

// Quote returns text as one word for a shell. The word is printable, so that a command stays intact on a terminal.
func Quote(text string) string {
	switch {
	case plainWord.MatchString(text):
		return text
	case Printable(text) == text:
		return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
	}
	// The word has no inner quote, so a shell that lacks the form $'...' still takes all of it for text.
	return "$'" + Printable(strings.NewReplacer(`\`, `\\`, "'", `\x27`).Replace(text)) + "'"
}

// Printable returns text with escapes such as \x1b in place of control characters, line ends and invalid UTF-8.
func Printable(text string) string {
	var b strings.Builder
	for len(text) > 0 {
		r, size := utf8.DecodeRuneInString(text)
		if isInvalid := r == utf8.RuneError && size == 1; isInvalid || unicode.In(r, unprintable...) {
			for _, c := range []byte(text[:size]) {
				fmt.Fprintf(&b, `\x%02x`, c)
			}
		} else {
			b.WriteString(text[:size])
		}
		text = text[size:]
	}
	return b.String()
}

// unprintable holds the characters that move the cursor, end a line or reorder the text around them.
var unprintable = []*unicode.RangeTable{unicode.Cc, unicode.Zl, unicode.Zp, unicode.Bidi_Control}

// PrintableLines applies Printable to each line of a message.
func PrintableLines(text string) string {
	lines := strings.Split(text, "\n")
	for i := range lines {
		lines[i] = Printable(lines[i])
	}
	return strings.Join(lines, "\n")
}
