package query

import (
	"math"
	"strings"
)

type tokenKind uint8

const (
	tokEnd tokenKind = iota
	tokSkipped
	tokTerm
	tokStopWord // dialect 1 alone
	tokNumber
	tokSize // digits alone; from dialect 2
	tokExact
	tokAs
	tokIsMissing
	tokField
	tokParam
	tokPrefix
	tokSuffix
	tokInfix
	tokWildcard
	tokCompare // a field, an operator and a number or parameter
	tokArrow
	tokQuote
	tokOr
	tokOpen
	tokClose
	tokOpenBrace
	tokCloseBrace
	tokOpenBracket
	tokCloseBracket
	tokColon
	tokSemicolon
	tokMinus
	tokTilde
	tokStar
	tokPercent
	tokenKinds
)

var marks = [256]tokenKind{
	'"': tokQuote, '|': tokOr, '(': tokOpen, ')': tokClose, '{': tokOpenBrace, '}': tokCloseBrace,
	'[': tokOpenBracket, ']': tokCloseBracket, ':': tokColon, ';': tokSemicolon, '-': tokMinus, '~': tokTilde,
	'*': tokStar, '%': tokPercent,
}

type token struct {
	kind    tokenKind
	offset  int
	text    string // without quotes, stars, @ and $. A mark has the text of the token before it, for errors
	isParam bool   // text names a parameter

	operator, operand string // of tokCompare
}

// lexer cuts a query into tokens. The longest token wins; punctuation without a meaning only separates.
type lexer struct {
	text      string
	at        int
	isFirst   bool // dialect 1
	stopWords *StopWords
	last      token
	work      func(steps int) // may be nil
}

// next returns the next token, or tokEnd. It reports work whenever it crosses a 1 KiB boundary of the query.
func (l *lexer) next() token {
	for l.at < len(l.text) {
		t, n := l.scan(l.text[l.at:])
		t.offset += l.at
		l.at += n
		if l.work != nil && (l.at-n)/1024 != l.at/1024 {
			l.work(256 + n/16)
		}
		if t.kind == tokSkipped {
			continue
		}
		if t.kind >= tokQuote {
			// The kinds from tokQuote on are punctuation, for which error messages quote the previous token.
			t.text = l.last.text
		}
		l.last = t
		return t
	}
	return token{kind: tokEnd, offset: l.last.offset, text: l.last.text}
}

// scan returns the token at the start of s, and its length.
// Each possible reading is offered, and the longest wins. l.isFirst selects the rules of dialect 1.
func (l *lexer) scan(s string) (best token, length int) {
	// Of two tokens of one length, the one offered first wins.
	offer := func(n int, t token) {
		if n > length {
			best, length = t, n
		}
	}

	number := l.numberLength(s)
	if !l.isFirst {
		n := digitsLength(s)
		offer(n, token{kind: tokSize, text: s[:n]})
	}
	offer(number, token{kind: tokNumber, text: s[:number]})
	n := l.infinityLength(s)
	offer(n, token{kind: tokNumber, text: s[:n]})

	switch {
	case s[0] == '@':
		if n := termLength(s[1:]); n > 0 {
			offer(1+n, token{kind: tokField, text: s[1 : 1+n]})
			offer(l.comparison(s, 1+n))
		}
	case s[0] == '$':
		if n := termLength(s[1:]); n > 0 {
			offer(1+n, token{kind: tokParam, text: s[1 : 1+n], isParam: true})
		}
	case strings.HasPrefix(s, "=>"):
		offer(2, token{kind: tokArrow, text: s[1:min(3, len(s))]})
	case !l.isFirst && (strings.HasPrefix(s, `""`) || strings.HasPrefix(s, "''")):
		offer(2, token{kind: tokTerm})
	}

	if marks[s[0]] != 0 {
		offer(1, token{kind: marks[s[0]]})
	} else if !isLetter(s[0]) {
		offer(1, token{kind: tokSkipped})
	}

	if n := termLength(s); n > 0 {
		offer(n, token{kind: l.termKind(s[:n]), text: s[:n]})
	}
	if !l.isFirst {
		if n := quotedLength(s, false); n > 0 {
			offer(n, token{kind: tokExact, text: s[1 : n-1]})
		}
		offer(wildcard(s))
	}

	// The remaining readings are the patterns "text*", "*text" and "*text*".
	if s[0] != '*' {
		n, t := l.affix(s, true)
		t.kind = tokPrefix
		offer(n, t)
		return best, length
	}

	if n, t := l.affix(s[1:], false); n > 0 {
		t.kind = tokSuffix
		offer(1+n, t)
	}
	if n, t := l.affix(s[1:], true); n > 0 {
		t.kind = tokInfix
		offer(1+n, t)
	}
	return best, length
}

func (l *lexer) termKind(term string) tokenKind {
	switch {
	case l.isFirst && l.stopWords.Has(Lower(term)):
		return tokStopWord
	case !l.isFirst && isKeyword(term, "as"):
		return tokAs
	case !l.isFirst && isKeyword(term, "ismissing"):
		return tokIsMissing
	}
	return tokTerm
}

// affix scans the text of a prefix, suffix or infix pattern at the start of s. If hasStar is true, a "*" must follow
// the text and is included in the length.
func (l *lexer) affix(s string, hasStar bool) (length int, t token) {
	offer := func(n int, text string, isParam bool) {
		if hasStar {
			if n == len(s) || s[n] != '*' {
				return
			}
			n++
		}
		if n > length && text != "" {
			length, t = n, token{text: text, isParam: isParam}
		}
	}

	for _, n := range [...]int{termLength(s), l.numberLength(s)} {
		offer(n, s[:n], false)
	}
	if l.isFirst {
		return length, t
	}

	if strings.HasPrefix(s, "$") {
		n := 1 + termLength(s[1:])
		offer(n, s[1:n], true)
	}
	if n := quotedLength(s, hasStar); n > 0 {
		offer(n, s[1:n-1], false)
	}
	return length, t
}

// comparison scans a token such as "@field >= 5", and returns its length, or 0. end is the offset just after the field
// name.
func (l *lexer) comparison(s string, end int) (int, token) {
	if l.isFirst {
		return 0, token{}
	}
	rest := strings.TrimLeft(s[end:], spaces)
	for _, operator := range [...]string{"!=", "==", ">=", "<=", ">", "<"} {
		operand, found := strings.CutPrefix(rest, operator)
		if !found {
			continue
		}
		operand = strings.TrimLeft(operand, spaces)
		n := max(l.numberLength(operand), l.infinityLength(operand))
		if sign := signLength(operand); strings.HasPrefix(operand[sign:], "$") {
			if name := termLength(operand[sign+1:]); name > 0 {
				n = sign + 1 + name
			}
		}
		if n > 0 {
			t := token{kind: tokCompare, text: s[1:end], operator: operator, operand: operand[:n]}
			return len(s) - len(operand) + n, t
		}
	}
	return 0, token{}
}

// wildcard reads w'pattern'.
func wildcard(s string) (int, token) {
	if len(s) < len("w'x'") || s[0] != 'w' || !isQuote(s[1]) {
		return 0, token{}
	}
	if s[2] == s[1] { // the pattern is empty
		return 0, token{}
	}

	for i := 2; i < len(s); i++ {
		if s[i] == '\\' {
			i++
		} else if s[i] == s[1] {
			text, isParam := strings.CutPrefix(s[2:i], "$")
			return i + 1, token{kind: tokWildcard, offset: 2, text: text, isParam: isParam}
		}
	}
	return 0, token{}
}

// quotedLength returns the length of the text in quotes at the start of s, or 0. A quote behind a backslash ends
// the text only if no later one does. With needsStar, only a quote before a star ends it.
func quotedLength(s string, needsStar bool) (length int) {
	if len(s) < 3 || !isQuote(s[0]) || s[1] == s[0] {
		return 0
	}
	for i := 2; i < len(s); i++ {
		if s[i] != s[0] {
			continue
		}
		if !needsStar || i+1 < len(s) && s[i+1] == '*' {
			length = i + 1
		}
		if s[i-1] != '\\' {
			break
		}
	}
	return length
}

func termLength(s string) int {
	i := 0
	for i < len(s) {
		switch {
		case isLetter(s[i]) || s[i] == '_':
			i++
		case isEscape(s, i):
			i += 2
		default:
			return i
		}
	}
	return i
}

// numberLength returns the length of a number such as -1.5e3 at the start of s, or 0. Dialect 1 (isFirst) allows no
// plus sign, and requires digits on both sides of a decimal point.
func (l *lexer) numberLength(s string) int {
	sign := func(s string) int {
		if l.isFirst && strings.HasPrefix(s, "+") {
			return 0
		}
		return signLength(s)
	}

	i := sign(s)
	whole := digitsLength(s[i:])
	i += whole
	fraction := 0
	if strings.HasPrefix(s[i:], ".") {
		fraction = digitsLength(s[i+1:])
		if fraction > 0 || !l.isFirst {
			i += 1 + fraction
		}
	}
	if whole == 0 && (fraction == 0 || l.isFirst) {
		return 0
	}

	if i < len(s) && s[i]|0x20 == 'e' {
		j := i + 1 + sign(s[i+1:])
		if n := digitsLength(s[j:]); n > 0 {
			return j + n
		}
	}
	return i
}

// infinityLength returns the length of an optionally signed "inf" at the start of s, or 0. It returns 0 for "-info",
// which is a negated word here, whereas Redis reads minus infinity followed by "o".
func (l *lexer) infinityLength(s string) int {
	i := signLength(s)
	if len(s) < i+3 {
		return 0
	}

	word := s[i : i+3]
	isInfinity := word == "inf" || !l.isFirst && isKeyword(word, "inf")
	if !isInfinity || termLength(s[i:]) > 3 {
		return 0
	}
	return i + 3
}

// numberOf returns the value of a number that the lexer has read. One that is too large is infinite.
func numberOf(text string) float64 {
	if v, ok := ParseNumber(text); ok {
		return v
	}
	if text[0] == '-' {
		return math.Inf(-1)
	}
	return math.Inf(1)
}

func signLength(s string) int {
	if s != "" && (s[0] == '-' || s[0] == '+') {
		return 1
	}
	return 0
}

func digitsLength(s string) int {
	i := 0
	for i < len(s) && s[i]-'0' < 10 {
		i++
	}
	return i
}

const spaces = " \t\n\v\f\r"

func isQuote(c byte) bool { return c == '"' || c == '\'' }

// isLetter is true for digits too, and for all bytes beyond ASCII.
func isLetter(c byte) bool { return c >= 0x80 || c-'0' < 10 || (c|0x20)-'a' < 26 }

// isEscape reports whether s has, at i, a backslash before punctuation or a space.
func isEscape(s string, i int) bool {
	if s[i] != '\\' || i+1 == len(s) {
		return false
	}
	c := s[i+1]
	return c >= ' ' && c < 0x7f && !isLetter(c) || c >= '\t' && c <= '\r'
}

// isKeyword compares s with a keyword in lower case. Unlike strings.EqualFold it knows ASCII alone.
func isKeyword(s, keyword string) bool { return len(s) == len(keyword) && Lower(s) == keyword }
