package jsondoc

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"strings"
	"unicode/utf8"
)

// PathMax is the length of the longest path.
const PathMax = 256 << 10

// Path is a parsed path: JSONPath, which begins with $, or a legacy one such as a.b[0]. Several goroutines may use it.
type Path struct {
	segments   []segment
	names      []byte // memory of the packed names
	computed   expr   // in place of segments, for a path such as $.a + 1 or $.a.length()
	isLegacy   bool
	mayOverlap bool // one match may be, or be inside, another
}

// selector is a way to choose among the children of a value.
type selector uint8

const (
	selectOne   selector = iota // .name, ['name'], [1]
	selectUnion                 // ['a','b'], [1,2]
	selectAll                   // *
	selectSlice                 // [1:5:2]
	selectIf                    // [?...]
)

// segment is one selector of a path.
type segment struct {
	selector    selector
	isRecursive bool // it follows .., and chooses at all depths
	step        step // the child for selectOne; for a slice, index is the start
	end, stride int
	union       []step
	filter      expr
}

// ErrComputed is returned when a computed path, such as $.a + 1, is used where locations in a document are required.
const ErrComputed Error = "ERR computed/projection expressions are only supported by JSON.GET/JSON.MGET/JSON.RESP"

// Computes reports whether the path is an expression, such as $.a + 1, whose results are not parts of the document.
// Only Finder.Find can evaluate such a path.
func (p *Path) Computes() bool { return p.computed != nil }

// ReadsValues reports whether text is a valid path that has a filter or computes a result. The matches of all other
// paths depend only on the structure of a document.
func ReadsValues(text []byte) bool {
	var p Path
	hasFilter := func(s segment) bool { return s.selector == selectIf }
	return p.Parse(text) == nil && (p.Computes() || slices.ContainsFunc(p.segments, hasFilter))
}

// ParsePath parses a path that selects parts of a document. It returns ErrComputed for an expression such as $.a + 1.
// It does not retain text.
func ParsePath(text []byte) (*Path, error) {
	p := new(Path)
	if err := p.Parse(text); err != nil {
		return nil, err
	} else if p.Computes() {
		return nil, ErrComputed
	}
	return p, nil
}

// IsLegacy reports whether a path is of the old dialect, for which commands reply one match and not a list.
func IsLegacy(text []byte) bool {
	if len(text) > 0 && (text[0] == '-' || text[0] == '+') {
		text = bytes.TrimLeft(text[1:], " ")
	} else if callAt(text, 0) > 0 {
		return false
	}
	if len(text) > 1 && text[0] == '$' {
		return text[1] != '.' && text[1] != '[' && text[1] != '~'
	}
	return len(text) == 0 || text[0] != '$' && text[0] != '('
}

// IsLegacy reports whether p uses the legacy dialect, for which commands return one match instead of a list. It is
// false for computed paths.
func (p *Path) IsLegacy() bool { return p.isLegacy }

// IsRoot reports whether the path names the whole document.
func (p *Path) IsRoot() bool { return len(p.segments) == 0 && p.computed == nil }

// IsStatic reports whether the path has names and single indexes alone, and so at most one match.
func (p *Path) IsStatic() bool {
	for i := range p.segments {
		if s := &p.segments[i]; s.selector != selectOne || s.isRecursive {
			return false
		}
	}
	return true
}

// Parent returns the path without its last step, and whether that is a name. REQUIRES: it is static and not the root.
func (p *Path) Parent() (parent Path, endsWithName bool) {
	last := len(p.segments) - 1
	return Path{segments: p.segments[:last]}, p.segments[last].step.name != nil
}

// Parse parses text into p, reusing p's buffers, so that parsing a static path usually needs no allocation.
func (p *Path) Parse(text []byte) error {
	*p = Path{segments: kept(p.segments), names: kept(p.names[:0]), isLegacy: IsLegacy(text)}
	switch {
	case len(text) > PathMax:
		return Error("ERR the path is longer than 256 KiB")
	case len(text) == 1 && (text[0] == '$' || text[0] == '.'):
		return nil
	case !utf8.Valid(text):
		return ErrNotUTF8
	}

	if p.isLegacy { // convert to JSONPath; error positions refer to the converted text
		p.names = append(p.names, '$')
		if !bytes.HasPrefix(text, []byte{'.'}) {
			p.names = append(p.names, '.')
		}
		p.names = append(p.names, text...)
		text = p.names
	}

	r := pathReader{path: p, text: text, at: 1}
	if text[0] == '$' {
		p.segments = r.segments(p.segments)
		if r.skipSpace() == len(text) {
			return r.err
		}
	}
	return p.parseExpression(text)
}

// parseExpression parses a path that is not just $ followed by segments, such as arithmetic or a function call.
func (p *Path) parseExpression(text []byte) error {
	r := pathReader{path: p, text: text}
	e := r.arithmetic("+-")
	if r.skipSpace() < len(text) {
		r.fail("EOI, " + expectSegment)
	}
	if plain, ok := e.(*subpath); ok && plain.fromRoot {
		p.segments = plain.segments
	} else {
		p.segments = p.segments[:0]
		p.computed = e
		p.isLegacy = false
	}
	return r.err
}

const (
	expectSegment = "'..'"
	expectName    = "<string>, '*'"
	expectBracket = "'<string>[,<string>,...]', '<number>[,<number>,...]', ['start:end:steps'], '*'"
)

// pathReader parses a path. Spaces may stand between all tokens. After an error, it is at the end of the text.
type pathReader struct {
	path  *Path
	text  []byte
	at    int
	depth int // the current nesting depth of expressions
	err   error
}

func (r *pathReader) fail(expected string) {
	if r.err == nil {
		r.err = Error(fmt.Sprintf("Error occurred at position %d, Error at position %[1]d: "+
			"expected one of the following: %s", r.at, expected))
	}
	r.at = len(r.text)
}

// skipSpace returns the position of the next token.
func (r *pathReader) skipSpace() int {
	for r.at < len(r.text) && r.text[r.at] == ' ' {
		r.at++
	}
	return r.at
}

// peek returns the first byte of the next token; 0 at the end.
func (r *pathReader) peek() byte {
	if r.skipSpace() == len(r.text) {
		return 0
	}
	return r.text[r.at]
}

func (r *pathReader) take(token string) bool {
	if r.peek() != token[0] || len(r.text)-r.at < len(token) || string(r.text[r.at:r.at+len(token)]) != token {
		return false
	}
	r.at += len(token)
	return true
}

func (r *pathReader) expect(token string) {
	if !r.take(token) {
		r.fail("'" + token + "'")
	}
}

// isNameByte has the characters of a name that needs no quotes.
var isNameByte = func() (t [256]bool) {
	for ch := range t {
		t[ch] = isWordByte(byte(ch)) || strings.ContainsRune("-`~+#%$^/:", rune(ch))
	}
	return t
}()

func isWordByte(ch byte) bool { return isDigit(ch) || ch|0x20-'a' < 26 || ch == '_' }

// segments reads what follows $ or @.
func (r *pathReader) segments(list []segment) []segment {
	for {
		var s segment
		switch {
		case r.take("["):
			r.bracket(&s)
		case r.take(".."):
			s.isRecursive = true
			r.afterDot(&s)
		case r.peek() == '.' && callAt(r.text, r.at+1) > 0:
			// A function call such as .length() ends the segments, and is left to the caller.
			return list
		case r.take("."):
			r.afterDot(&s)
		case len(list) == 0 && r.isAtAttachedWord(): // @name
			r.afterDot(&s)
		default:
			return list
		}

		r.path.mayOverlap = r.path.mayOverlap || s.isRecursive || s.selector == selectUnion
		list = append(list, s)
	}
}

// isAtAttachedWord reports whether a word begins at the current position, without a space before the word.
func (r *pathReader) isAtAttachedWord() bool {
	return r.at < len(r.text) && r.text[r.at-1] != ' ' && isWordByte(r.text[r.at])
}

// afterDot parses the selector after "." or "..", which is a bracket, "*" or a member's name.
func (r *pathReader) afterDot(s *segment) {
	switch {
	case r.take("["):
		r.bracket(s)
	case r.take("*"):
		s.selector = selectAll
	default:
		start := r.at
		for r.at < len(r.text) && isNameByte[r.text[r.at]] {
			r.at++
		}
		if r.at > start && r.text[r.at-1] == '~' { // at the end, it asks for the names of members
			r.at--
		}
		s.step = r.named(r.text[start:r.at])
		if r.at == start {
			r.fail(expectName)
		}
	}
}

func (r *pathReader) named(name []byte) step {
	start := len(r.path.names)
	r.path.names = packName(r.path.names, name)
	return step{name: r.path.names[start:]}
}

func isQuote(ch byte) bool { return ch == '"' || ch == '\'' }

// bracket parses the rest of a selector after "[". The forms are [*], [?filter], ['a','b'], [1,2] and
// [start:end:stride].
func (r *pathReader) bracket(s *segment) {
	switch {
	case r.take("*"):
		s.selector = selectAll
	case r.take("?"):
		s.selector, s.filter = selectIf, r.filter()
	case isQuote(r.peek()):
		for s.step = r.named(r.quoted()); r.take(","); {
			s.add(r.named(r.quoted()))
		}
	default:
		var hasStart bool
		s.step.index, hasStart = r.index()
		if r.take(":") {
			r.slice(s)
		} else if !hasStart {
			r.fail(expectBracket)
		}

		for s.selector != selectSlice && r.take(",") {
			i, ok := r.index()
			s.add(step{index: i})
			if !ok {
				r.fail("'<number>'")
			}
		}
	}

	r.expect("]")
}

// add appends another name or index to the segment, converting the segment to a union if necessary.
func (s *segment) add(next step) {
	if s.selector != selectUnion {
		s.selector, s.union = selectUnion, []step{s.step}
	}
	s.union = append(s.union, next)
}

// slice reads what follows the first colon.
func (r *pathReader) slice(s *segment) {
	s.selector, s.end, s.stride = selectSlice, math.MaxInt32, 1
	if end, ok := r.index(); ok {
		s.end = end
	}
	if r.take(":") && isDigit(r.peek()) && r.peek() != '0' {
		s.stride, _ = r.index()
	}
}

// index parses an integer, if one follows. Its magnitude is clamped to math.MaxInt32, which exceeds every array
// length.
func (r *pathReader) index() (n int, ok bool) {
	at, sign := r.skipSpace(), 1
	if r.peek() == '-' {
		at, sign = at+1, -1
	}

	for ; at < len(r.text) && isDigit(r.text[at]); at++ {
		n, ok = int(min(int64(n)*10+int64(r.text[at]-'0'), math.MaxInt32)), true
		r.at = at + 1
		if n == 0 { // a leading zero is the whole integer
			break
		}
	}
	return sign * n, ok
}

// quoted reads a string, in which a backslash stands before its quote or another backslash.
func (r *pathReader) quoted() []byte {
	quote := r.peek()
	if !isQuote(quote) {
		r.fail("<string>")
		return nil
	}

	var unescaped []byte
	r.at++
	for start := r.at; r.at < len(r.text); r.at++ {
		switch r.text[r.at] {
		case quote:
			r.at++
			if unescaped == nil {
				return r.text[start : r.at-1]
			}
			return append(unescaped, r.text[start:r.at-1]...)
		case '\\':
			if r.at+1 == len(r.text) || r.text[r.at+1] != quote && r.text[r.at+1] != '\\' {
				r.fail("<string>")
				return nil
			}
			unescaped = append(append(unescaped, r.text[start:r.at]...), r.text[r.at+1])
			r.at++
			start = r.at + 1
		}
	}

	r.fail("<string>")
	return nil
}
