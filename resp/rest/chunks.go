package rest

// chunkState is the state of the parser for chunked transfer encoding (RFC 9112, 7.1).
type chunkState uint8

const (
	inData chunkState = iota
	atSize
	inSize
	afterSize // blanks, which an extension must follow
	inExtension
	atSizeLF
	atDataCR
	atDataLF
	inTrailerName
	inTrailerValue
	atTrailerLF
	atLastLF
	atEnd
)

// chunkLine is the state of a size line, or of the trailer section. Extensions and trailers are checked and discarded.
type chunkLine struct {
	size     int   // bytes so far; at most headMax
	extended int64 // bytes of all extensions, which count towards the limit of the body

	name     [len("if-none-match")]byte // the beginning of a trailer's name
	nameSize int
}

var errLateCondition = malformed("If-Match and If-None-Match must be headers, not trailers")

// frame parses one byte of the framing of a chunked body: a size line, a line ending or a trailer.
func (b *body) frame(c byte) fault {
	b.line.size++
	if b.line.size > headMax {
		return errLongHead
	}

	// Each chunk is "SIZE[;extension] CRLF data CRLF". The size 0 is followed by "name:value CRLF" for each trailer,
	// and a last CRLF. The states below atSizeLF are those inside the size line.
	switch {
	case b.state < atSizeLF:
		return b.frameSize(c)
	case b.state == atSizeLF && c == '\n':
		b.state = inData
		b.line.size = 0
		if b.left == 0 {
			b.state = inTrailerName
		}
	case b.state == atDataCR && c == '\r':
		b.state = atDataLF
	case b.state == atDataLF && c == '\n':
		b.state = atSize
	case b.state == inTrailerName:
		return b.frameTrailerName(c)
	case b.state == inTrailerValue && !isControl(c):
	case b.state == inTrailerValue && c == '\r':
		b.state = atTrailerLF
	case b.state == atTrailerLF && c == '\n':
		b.state = inTrailerName
	case b.state == atLastLF && c == '\n':
		b.state = atEnd
	default:
		return errChunk
	}
	return ""
}

// frameSize parses one byte of a chunk's size line. Only CR LF ends the line, and does so even inside quotes (H3).
func (b *body) frameSize(c byte) fault {
	// The line is "HEX[blanks;extension]". b.left accumulates the size, and extensions count toward the body's limit.
	room := b.max - b.size - b.line.extended
	switch digit := int64(hex(c)); {
	case b.state <= inSize && digit >= 0:
		// The check precedes the shift, so that the size cannot overflow.
		if b.left > room>>4 {
			return errTooLarge
		}
		b.state = inSize
		b.left = b.left<<4 | digit
	case b.state == atSize:
		return errChunk
	case c == '\r' && b.state != afterSize:
		b.state = atSizeLF
	case b.state == inExtension && !isControl(c), c == ';':
		b.state = inExtension
		b.line.extended++
	case c == ' ' || c == '\t':
		b.state = afterSize
	default:
		return errChunk
	}
	if b.left > room {
		return errTooLarge
	}
	return ""
}

// frameTrailerName parses one byte of a trailer's name, or the CR of the empty line that ends the body. Trailers are
// ignored, so a precondition in a trailer is refused.
func (b *body) frameTrailerName(c byte) fault {
	switch l := &b.line; {
	case isToken[c]:
		if l.nameSize < len(l.name) {
			l.name[l.nameSize] = c
		}
		l.nameSize++
	case c == '\r' && l.nameSize == 0:
		b.state = atLastLF
	case c == ':' && l.nameSize > 0:
		if l.nameSize <= len(l.name) {
			if f := fieldNamed(l.name[:l.nameSize]); f == fieldIfMatch || f == fieldIfNoneMatch {
				return errLateCondition
			}
		}
		b.state = inTrailerValue
		l.nameSize = 0
	default:
		return errChunk
	}
	return ""
}
