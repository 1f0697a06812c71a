package jsondoc

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"
	"strconv"
	"unicode/utf16"
	"unicode/utf8"
)

// ErrNotUTF8 is returned for a JSON text or a path that is not valid UTF-8.
const ErrNotUTF8 Error = "Couldn't parse as UTF-8 string"

// Parse parses a JSON text into a newly allocated Value. If an object repeats a name, the member has the position of
// the first occurrence and the value of the last.
func Parse(text []byte) (Value, error) {
	var p Parser
	return p.Parse(text)
}

// ParseStored parses the output of AppendStoredPieces, which is JSON extended with binary float arrays.
func ParseStored(text []byte) (Value, error) { return (&Parser{isStored: true}).Parse(text) }

// Parser parses texts without an allocation for small ones. Its values are valid until Reset.
type Parser struct {
	// Pause, if set, is called periodically with the steps done, like Budget.Pause.
	Pause func(steps int)
	// Floats, if set, rounds the arrays that have only numbers to this type, and makes float arrays of them.
	Floats FloatType
	// PacksFloats stores long numeric arrays as binary floats if every element then reads back with identical text.
	PacksFloats bool

	isStored bool // the text is from AppendStoredPieces

	buf     []byte
	members []member // the members of the objects being parsed
	trees   []*tree  // the large containers that tagTree entries in buf refer to
	scratch []byte   // a string without its escapes

	text        []byte
	at, checked int // the current offset in text, and the offset at the last checkpoint
	err         error
}

// member is where a name and its value are in buf.
type member struct{ name, value int32 }

// keptMax is the most elements that a buffer may have to be kept for the next command.
const keptMax = 16 << 10

// kept clears s and returns it with length 0 for reuse, or returns nil if its capacity exceeds keptMax.
func kept[T any](s []T) []T {
	if cap(s) > keptMax {
		return nil
	}
	clear(s)
	return s[:0]
}

// Reset reclaims the Parser's buffers, which invalidates all values that it has returned.
func (p *Parser) Reset() {
	p.buf, p.members, p.scratch = kept(p.buf[:0]), kept(p.members[:0]), kept(p.scratch[:0])
}

// Parse parses a JSON text into the Parser's buffer. The result is valid until Reset.
func (p *Parser) Parse(text []byte) (Value, error) { return p.parseAt(text, 1) }

// parseAt parses text as a value at the given nesting depth of a document, where the root has depth 1.
func (p *Parser) parseAt(text []byte, depth int) (Value, error) {
	if !utf8.Valid(text) {
		return Value{}, ErrNotUTF8
	}

	start := len(p.buf)
	p.text = text
	p.at = 0
	p.checked = 0
	p.err = nil
	p.members = p.members[:0]

	var v Value
	if p.value(depth) {
		v = p.valueAt(start)
		// skipSpace reports whether any text remains.
		if p.skipSpace() {
			p.failAtNext("trailing characters")
		} else if v.Size() > SizeMax {
			p.err = ErrTooLarge
		}
	}

	p.text, p.trees = nil, nil
	if p.err != nil {
		return Value{}, p.err
	}
	return v, nil
}

// fail records a syntax error with the line and column of the last byte read, and returns false.
func (p *Parser) fail(what string) bool {
	read := p.text[:p.at]
	line, column := 1+bytes.Count(read, []byte{'\n'}), p.at-1-bytes.LastIndexByte(read, '\n')
	p.err = Error(fmt.Sprintf("%s at line %d column %d", what, line, column))
	return false
}

func (p *Parser) failAtNext(what string) bool {
	p.at = min(p.at+1, len(p.text))
	return p.fail(what)
}

// skipSpace skips white space, and reports whether any input remains.
func (p *Parser) skipSpace() bool {
	for ; p.at < len(p.text); p.at++ {
		if ch := p.text[p.at]; ch > ' ' || ch != ' ' && ch != '\n' && ch != '\t' && ch != '\r' {
			return true
		}
	}
	return false
}

func (p *Parser) take(ch byte) bool {
	if p.at < len(p.text) && p.text[p.at] == ch {
		p.at++
		return true
	}
	return false
}

func (p *Parser) valueAt(at int) Value {
	b := p.buf[at:]
	if b[0] == tagTree {
		return Value{t: p.trees[binary.LittleEndian.Uint32(b[1:])]}
	}
	return Value{b: b[:valueSize(b)]}
}

// value parses one JSON value, and appends its packed form to p.buf. After an error, it returns false with p.err set.
func (p *Parser) value(depth int) bool {
	if !p.skipSpace() {
		return p.fail("EOF while parsing a value")
	}

	switch ch := p.text[p.at]; ch {
	case '"':
		s, needsEscape, ok := p.str()
		p.buf = appendString(p.buf, s, needsEscape)
		return ok
	case '[':
		return p.container(depth, tagArray, ']', "EOF while parsing a list")
	case '{':
		return p.container(depth, tagObject, '}', "EOF while parsing an object")
	case 't':
		return p.word("true", tagTrue)
	case 'f':
		return p.word("false", tagFalse)
	case 'n':
		return p.word("null", tagNull)
	default:
		if ch == storedFloats && p.isStored {
			return p.storedFloatArray()
		}
		if ch != '-' && !isDigit(ch) {
			return p.failAtNext("expected value")
		}
		return p.number()
	}
}

func isDigit(ch byte) bool { return ch-'0' <= 9 }

func (p *Parser) word(word string, tag byte) bool {
	for i := range len(word) {
		if p.at == len(p.text) {
			return p.fail("EOF while parsing a value")
		} else if !p.take(word[i]) {
			return p.failAtNext("expected ident")
		}
	}
	p.buf = append(p.buf, tag)
	return true
}

// digits consumes one or more decimal digits. n is their value, and is valid only for fewer than 19 digits.
func (p *Parser) digits() (n int64, ok bool) {
	start := p.at
	for ; p.at < len(p.text) && isDigit(p.text[p.at]); p.at++ {
		n = n*10 + int64(p.text[p.at]-'0')
	}
	if p.at == start && p.at == len(p.text) {
		return 0, p.fail("EOF while parsing a value")
	}
	return n, p.at > start || p.failAtNext("invalid number")
}

func (p *Parser) number() bool {
	start := p.at
	negative := p.take('-')
	first := p.at
	n, ok := p.digits()
	if ok && p.text[first] == '0' && p.at > first+1 {
		// JSON forbids leading zeros. The error's position is just after the second digit.
		p.at = first + 2
		return p.fail("invalid number")
	}

	whole := p.at
	if ok && p.take('.') {
		_, ok = p.digits()
	}
	hasExponent := ok && (p.take('e') || p.take('E'))
	if hasExponent {
		_ = p.take('+') || p.take('-')
		_, ok = p.digits()
	}
	if !ok {
		return false
	}

	text := p.text[start:p.at]
	// An integer cannot hold the sign of -0. The value n may have overflowed if the number has 19 digits or more.
	isInt := p.at == whole && (n != 0 || !negative)
	if p.at == whole && whole-first >= 19 {
		var err error
		n, err = strconv.ParseInt(string(text), 10, 64)
		isInt = err == nil
	} else if negative {
		n = -n
	}
	if isInt {
		p.buf = appendInt(p.buf, n)
		return true
	}

	// Without an exponent, a number with up to 308 digits before the point is always within the range of a float64.
	if hasExponent || whole-first > 308 {
		if _, err := strconv.ParseFloat(string(text), 64); err != nil {
			return p.fail("number out of range")
		}
	}
	p.buf = appendDecimal(p.buf, text)
	return true
}

// isSpecial has the bytes that need an escape in a string.
var isSpecial = func() (t [256]bool) {
	for ch := range t {
		t[ch] = ch < ' ' || ch == '"' || ch == '\\'
	}
	return t
}()

// ordinaryPrefix returns how many bytes at the beginning of s need no escape.
func ordinaryPrefix(s []byte) (n int) {
	const ones, highs = 0x0101010101010101, 0x8080808080808080
	for ; n+8 <= len(s); n += 8 {
		w := binary.LittleEndian.Uint64(s[n:])
		if ((w-ones*' ')|(w^(ones*'"')-ones)|(w^(ones*'\\')-ones))&^w&highs != 0 {
			break
		}
	}
	for n < len(s) && !isSpecial[s[n]] {
		n++
	}
	return n
}

// str parses a string literal and returns its unescaped bytes, which are valid until the next call.
// needsEscape reports whether the string has a character that must be escaped when the string is printed.
func (p *Parser) str() (s []byte, needsEscape, ok bool) {
	p.at++
	p.scratch = p.scratch[:0]
	for escapes := 0; ; {
		s = p.text[p.at:]
		s = s[:ordinaryPrefix(s)]
		p.at += len(s)

		switch {
		case p.take('"'):
			if len(p.scratch) == 0 {
				return s, false, true
			}
			p.scratch = append(p.scratch, s...)
			return p.scratch, needsEscape, true
		case p.take('\\'):
			r, ok := p.escape()
			if !ok {
				return nil, false, false
			}
			p.scratch = utf8.AppendRune(append(p.scratch, s...), r)
			needsEscape = needsEscape || r < utf8.RuneSelf && isSpecial[r]

			escapes++
			if escapes%pauseSteps == 0 {
				p.worked(pauseSteps)
			}
		case p.at == len(p.text):
			return nil, false, p.fail(eofInString)
		default:
			return nil, false, p.failAtNext(`control character (\u0000-\u001F) found while parsing a string`)
		}
	}
}

const eofInString = "EOF while parsing a string"

// escape reads what follows a backslash.
func (p *Parser) escape() (rune, bool) {
	if p.at == len(p.text) {
		return 0, p.fail(eofInString)
	}
	if i := bytes.IndexByte([]byte(`"\/bfnrt`), p.text[p.at]); i >= 0 {
		p.at++
		return rune("\"\\/\b\f\n\r\t"[i]), true
	}
	if !p.take('u') {
		return 0, p.failAtNext("invalid escape")
	}

	r, ok := p.hex()
	if !ok || !utf16.IsSurrogate(r) {
		return r, ok
	}
	// A surrogate below 0xdc00 is the first half of a UTF-16 pair, and the escape of the second half must follow.
	if r < 0xdc00 {
		if !p.take('\\') || !p.take('u') {
			return 0, p.failAtNext("unexpected end of hex escape")
		}
		low, ok := p.hex()
		if r = utf16.DecodeRune(r, low); !ok || r != utf8.RuneError {
			return r, ok
		}
	}
	return 0, p.fail("lone leading surrogate in hex escape")
}

func (p *Parser) hex() (rune, bool) {
	p.at += 4
	if p.at > len(p.text) {
		p.at = len(p.text)
		return 0, p.fail(eofInString)
	}
	n, err := strconv.ParseUint(string(p.text[p.at-4:p.at]), 16, 16)
	return rune(n), err == nil || p.fail("invalid escape")
}

// container parses an array or an object, which ends with the byte closer. eof is the error text for a truncated input.
// A small container stays packed in p.buf, and a large container becomes a tree.
func (p *Parser) container(depth int, tag, closer byte, eof string) bool {
	p.at++
	if depth >= DepthMax {
		return p.fail("recursion limit exceeded")
	}

	start, members, trees := len(p.buf), len(p.members), len(p.trees)
	// The head is the tag and a placeholder for the length, so the content begins at start+2.
	p.buf = append(p.buf, tag, 0)
	for first := true; ; first = false {
		if !p.skipSpace() {
			return p.fail(eof)
		}
		if p.take(closer) {
			break
		}

		if !first && !p.comma(closer) {
			return false
		}
		if tag == tagObject && !p.name() {
			return false
		}
		if !p.value(depth + 1) {
			return false
		}

		if p.at-p.checked >= 64<<10 && !p.checkpoint() {
			return false
		}
	}

	isSmall := len(p.buf)-start-2 <= packedMax && len(p.trees) == trees
	var floats Value
	if tag == tagArray && (p.Floats != 0 || p.PacksFloats) {
		floats = p.floatArray(p.buf[start+2:])
	}

	switch own := p.members[members:]; {
	case floats.exists():
		p.replace(start, trees, floats)
	case isSmall && !p.mayRepeat(own):
		p.setLength(start)
	case tag == tagArray:
		p.replace(start, trees, p.arrayTree(start+2))
	default:
		p.replace(start, trees, p.object(own))
	}

	p.members = p.members[:members]
	return p.err == nil
}

func (p *Parser) comma(closer byte) bool {
	switch {
	case !p.take(','):
		return p.failAtNext("expected `,` or `" + string(closer) + "`")
	case !p.skipSpace():
		return p.fail("EOF while parsing a value")
	case p.take(closer):
		return p.fail("trailing comma")
	}
	return true
}

// name reads the name of a member and its colon.
func (p *Parser) name() bool {
	if p.text[p.at] != '"' {
		return p.failAtNext("key must be a string")
	}
	s, _, ok := p.str()
	if !ok {
		return false
	}
	start := len(p.buf)
	p.buf = packName(p.buf, s)
	p.members = append(p.members, member{int32(start), int32(len(p.buf))})
	if !p.skipSpace() {
		return p.fail("EOF while parsing an object")
	}
	return p.take(':') || p.failAtNext("expected `:`")
}

// checkpoint reports progress to Pause. It fails with ErrTooLarge and returns false if the output has grown far beyond
// SizeMax.
func (p *Parser) checkpoint() bool {
	p.worked((p.at - p.checked) / 4)
	p.checked = p.at
	if len(p.buf) > 4*SizeMax {
		p.err = ErrTooLarge
	}
	return p.err == nil
}

func (p *Parser) worked(steps int) {
	if p.Pause != nil {
		p.Pause(steps)
	}
}

// setLength writes the content length into the header of the container at offset start of p.buf. One byte was reserved
// for the length, so a longer varint shifts the content.
func (p *Parser) setLength(start int) {
	n := len(p.buf) - start - 2
	if more := varintSize(n) - 1; more > 0 {
		p.buf = append(p.buf, make([]byte, more)...)
		copy(p.buf[start+2+more:], p.buf[start+2:])
	}
	binary.PutUvarint(p.buf[start+1:], uint64(n))
}

// replace substitutes v for the container at offset start of p.buf. It also drops the container's nested trees by
// truncating p.trees to the length trees.
func (p *Parser) replace(start, trees int, v Value) {
	p.buf = append(p.buf[:start], v.b...)
	p.trees = p.trees[:trees]
	if v.t != nil {
		p.buf = binary.LittleEndian.AppendUint32(append(p.buf, tagTree), uint32(trees))
		p.trees = append(p.trees, v.t)
	}
}

func (p *Parser) arrayTree(at int) Value {
	b := builder{limit: runMax()}
	for n := 1; at < len(p.buf); at, n = at+valueSize(p.buf[at:]), n+1 {
		b.add(entry{value: p.valueAt(at)})
		if n%pauseSteps == 0 {
			p.worked(pauseSteps)
		}
	}
	return b.tree(Array, 0)
}

func (p *Parser) nameOf(m member) []byte {
	return p.buf[m.name : int(m.name)+nameSize(p.buf[m.name:])]
}

// mayRepeat reports whether members may contain duplicate names. For more than 128 members it returns true without
// checking.
func (p *Parser) mayRepeat(members []member) bool {
	if len(members) > 128 {
		return true
	}
	var seen [16]uint64 // seen has one bit per hash. Names are compared only if their bit is already set.
	for i, m := range members {
		name := p.buf[m.name:m.value]
		h := nameHash(name)
		if seen[h/64]>>(h%64)&1 != 0 && slices.ContainsFunc(members[:i], func(other member) bool {
			return bytes.Equal(name, p.buf[other.name:other.value])
		}) {
			return true
		}
		seen[h/64] |= 1 << (h % 64)
	}
	return false
}

// object makes an object of members whose names may repeat.
func (p *Parser) object(members []member) Value {
	byName, compared := make([]int32, len(members)), 0
	for i := range byName {
		byName[i] = int32(i)
	}
	slices.SortFunc(byName, func(i, j int32) int {
		compared++
		if compared%pauseSteps == 0 {
			p.worked(pauseSteps)
		}
		if order := bytes.Compare(p.nameOf(members[i]), p.nameOf(members[j])); order != 0 {
			return order
		}
		return int(i - j)
	})

	// A repeated name keeps the position of its first member and the value of its last member.
	b, first := builder{limit: runMax()}, 0
	for at, i := range byName {
		name := p.nameOf(members[i])
		if at+1 == len(byName) || !bytes.Equal(name, p.nameOf(members[byName[at+1]])) {
			b.add(entry{name, int(byName[first]), p.valueAt(int(members[i].value))})
			first = at + 1
		}
		if (at+1)%pauseSteps == 0 {
			p.worked(pauseSteps)
		}
	}
	return b.tree(Object, len(members)).packedIfSmall()
}
