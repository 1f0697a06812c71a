package jsondoc

import (
	"bytes"
	"io"
	"unicode/utf8"
)

// errNotCompact is the error for a text that AppendText cannot have made.
const errNotCompact Error = "the text of a stored document is malformed"

// ParseFrom parses the output of AppendStoredPieces from a stream, without holding the whole text in memory. In
// addition to the document, it needs memory for a few pieces of the text and for temporary copies of the longest
// string.
func ParseFrom(r io.Reader) (Value, error) {
	l := loader{r: r, window: make([]byte, 4*pieceBytes), parser: Parser{isStored: true}}
	v := l.value(1)
	if l.err == nil && len(l.ahead()) > 0 {
		l.err = errNotCompact
	} else if l.err == nil && v.Size() > SizeMax {
		l.err = ErrTooLarge
	}
	if l.err != nil {
		return Value{}, l.err
	}
	return v.Detached(), nil
}

// loader is the streaming parser behind ParseFrom. It builds containers and strings whose text exceeds pieceBytes, and
// delegates smaller values to a Parser.
type loader struct {
	r      io.Reader // nil after its end
	window []byte
	text   []byte // what has been read and not parsed
	parser Parser
	err    error
}

// ahead returns the next piece of the text, which is shorter only at the end.
func (l *loader) ahead() []byte {
	if len(l.text) < pieceBytes && l.r != nil {
		l.fill(l.window)
	}
	return l.text[:min(len(l.text), pieceBytes)]
}

func (l *loader) fill(buf []byte) {
	kept := copy(buf, l.text)
	n, err := io.ReadFull(l.r, buf[kept:])
	l.text = buf[:kept+n]
	if err != nil {
		l.r = nil
		if err != io.EOF && err != io.ErrUnexpectedEOF {
			l.fail(err)
		}
	}
}

func (l *loader) fail(err error) {
	l.text, l.r = nil, nil
	if l.err == nil {
		l.err = err
	}
}

func (l *loader) take(ch byte) bool {
	if text := l.ahead(); len(text) == 0 || text[0] != ch {
		return false
	}
	l.text = l.text[1:]
	return true
}

// value parses the next value. Unless the result is a tree, it is valid only until the next call.
func (l *loader) value(depth int) Value {
	text := l.ahead()
	n := valueEnd(text)
	isContainer := len(text) > 0 && (text[0] == '[' || text[0] == '{')
	switch {
	case n >= 0:
		// The whole value is in the buffer, and is parsed at once below.
	case l.take('"'):
		return l.longString()
	case isContainer && depth >= DepthMax:
		l.fail(errNotCompact)
		return Value{}
	case l.take('['):
		return l.array(depth)
	case l.take('{'):
		return l.object(depth)
	default: // a float array, or a number, which keeps its text however long that is
		for n = valueEnd(l.text); n < 0 && l.r != nil; n = valueEnd(l.text) {
			l.fill(make([]byte, 2*len(l.text)))
		}
		if n < 0 {
			n = len(l.text)
		}
	}

	text, l.text, l.parser.buf = l.text[:n], l.text[n:], l.parser.buf[:0]
	v, err := l.parser.parseAt(text, depth)
	if err != nil {
		l.fail(err)
	}
	return v
}

// valueEnd returns the length of the value with which text begins; -1 if text does not show the end.
func valueEnd(text []byte) int {
	depth := 0
	for i := 0; i < len(text); i++ {
		switch text[i] {
		case '"':
			for i += 1 + ordinaryPrefix(text[i+1:]); i < len(text) && text[i] != '"'; i++ {
				if text[i] == '\\' {
					i++
				}
			}
			if depth == 0 && i < len(text) {
				return i + 1
			}
		case '[', '{':
			depth++
		case ']', '}':
			depth--
			// At a depth of -1, the bracket closes the enclosing container and is not a part of the value.
			if depth <= 0 {
				return i + 1 + depth
			}
		case ',':
			if depth == 0 {
				return i
			}
		}
	}
	return -1
}

// continues reads what follows an element or a member, and reports whether another one comes.
func (l *loader) continues(closer byte) bool {
	if l.take(',') {
		return true
	}
	if !l.take(closer) {
		l.fail(errNotCompact)
	}
	return false
}

func (l *loader) array(depth int) Value {
	b := builder{limit: runMax()}
	for more := true; more; more = l.continues(']') {
		v := l.value(depth + 1)
		if l.err == nil {
			b.adopt(entry{value: v})
		}
	}
	if l.err != nil {
		return Value{}
	}
	return b.tree(Array, 0).packedIfSmall()
}

// object parses a large object. It inserts the members into a tree one at a time, because sorting them first would
// need a second copy.
func (l *loader) object(depth int) Value {
	var object Value
	var name []byte
	for more := true; more; more = l.continues('}') {
		text := l.value(depth + 1)
		if l.err != nil || text.Kind() != String {
			l.fail(errNotCompact)
			break
		}

		name = packName(name[:0], text.Str())
		if !l.take(':') {
			l.fail(errNotCompact)
		}

		switch v := l.value(depth + 1); {
		case l.err != nil:
		case object.t == nil:
			b := builder{limit: runMax()}
			b.adopt(entry{name, 0, v})
			object = b.tree(Object, 1)
		default:
			object.t.edit(step{name: name}, put, v)
		}
	}

	if l.err != nil {
		return Value{}
	}
	return object.packedIfSmall()
}

// longString reads what follows the opening quote of a string. The packed form begins with the length, so the parts
// are joined at the end.
func (l *loader) longString() Value {
	// parts[0] is reserved for the head. Each piece of text is put in quotes, so that the ordinary parser unescapes it.
	parts := [][]byte{nil}
	size := 0
	needsEscape := false
	var quoted []byte
	for !l.take('"') {
		n := stringPart(l.ahead())
		quoted = append(append(append(quoted[:0], '"'), l.text[:n]...), '"')
		l.text, l.parser.buf = l.text[n:], l.parser.buf[:0]
		part, err := l.parser.Parse(quoted)
		if n == 0 || err != nil {
			l.fail(errNotCompact)
			return Value{}
		}
		parts, size = append(parts, bytes.Clone(part.Str())), size+len(part.Str())
		needsEscape = needsEscape || part.b[0] == tagEscaped
	}

	parts[0] = appendHead(nil, tagString, size)
	if needsEscape {
		parts[0][0] = tagEscaped
	}
	return Value{b: bytes.Join(parts, nil)}
}

// stringPart returns the length of the longest beginning of text that has only whole characters and escapes of a
// string, and not its closing quote.
func stringPart(text []byte) (n int) {
	const longest = len(`\u0000`)
	for {
		n += ordinaryPrefix(text[n:])
		switch {
		case n == len(text):
			for n = max(n-1, 0); n > 0 && !utf8.RuneStart(text[n]); n-- { // the last character may be cut off
			}
			return n
		case text[n] != '\\':
			return n
		// Only a full piece can have more text after it. A shorter piece ends the input (loader.ahead), so a \u escape
		// there is either whole or malformed, and no later piece could complete the escape.
		case len(text) == pieceBytes && n+longest >= len(text), n+2 >= len(text): // the escape may be cut off
			return n
		case text[n+1] == 'u':
			n = min(n+longest, len(text))
		default:
			n += 2
		}
	}
}

// adopt appends an entry like add, but takes ownership of a very long string from loader.longString instead of copying
// it.
func (b *builder) adopt(e entry) {
	if len(e.value.b) <= 2*pieceBytes || e.value.Kind() != String {
		b.add(e)
		return
	}
	b.addLarge(e)
}
