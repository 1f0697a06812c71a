// Package cbor converts the JSON documents in RDB files to text. Redis 8.8 writes a document as CBOR (RFC 8949), always
// with lengths. An array of numbers of one type is a tag and the bytes of its elements, little endian (RFC 8746).
package cbor

import (
	"bytes"
	"math"
	"strconv"

	"github.com/laurocaetano/foxtail/engine/binread"
	"github.com/laurocaetano/foxtail/engine/internal/jsondoc"
)

// The major types, in the three high bits of an item's first byte.
const (
	cborUnsigned = iota
	cborNegative
	cborBytes
	cborText
	cborArray
	cborMap
	cborTag
	cborSimple
)

// cborElement is the type of the elements of an array.
type cborElement struct {
	bytes int
	kind  byte // unsigned, signed, float, or the high half of a float of four bytes: u, s, f, b
}

var cborElements = map[uint64]cborElement{
	64: {1, 'u'}, 69: {2, 'u'}, 70: {4, 'u'}, 71: {8, 'u'},
	72: {1, 's'}, 77: {2, 's'}, 78: {4, 's'}, 79: {8, 's'},
	84: {2, 'f'}, 85: {4, 'f'}, 86: {8, 'f'}, 0x10000: {2, 'b'},
}

// Converter writes CBOR as JSON.
type Converter struct {
	In           *binread.Reader
	Outer        *binread.Reader // the payload that contains the document; the conversion stops when Outer fails
	Did          func(steps int) // counts the work
	BytesPerStep int             // of a string
	BytesMax     int64           // of the text

	text     []byte
	shortest map[uint32]float64 // results of short, by kind and bits
}

// Convert reads one item and returns its text. ok is false if the item is malformed, or the text is too long.
func (r *Converter) Convert() (text []byte, ok bool) {
	r.item(0)
	return r.text, r.goesOn()
}

// Len returns the length of the text so far.
func (r *Converter) Len() int { return len(r.text) }

func (r *Converter) goesOn() bool {
	return !r.In.Failed && !r.Outer.Failed && int64(len(r.text)) <= r.BytesMax
}

// head reads the major type of an item, and its number, which had so many bytes of its own.
func (r *Converter) head() (major byte, n uint64, size int) {
	first := r.In.Byte()
	major, n = first>>5, uint64(first&31)
	switch {
	case n > 27:
		r.In.Fail()
	case n >= 24:
		size, n = 1<<(n-24), 0
		for _, b := range r.In.Take(uint64(size)) {
			n = n<<8 | uint64(b)
		}
	}
	return major, n, size
}

// item reads one CBOR item at the given nesting depth, and appends the item's JSON text to r.text.
func (r *Converter) item(depth int) {
	// n is a value, a length or a tag, depending on the major type. size is the number of extra bytes that encoded n.
	major, n, size := r.head()
	switch {
	case depth > jsondoc.DepthMax:
		r.In.Fail()
	case major == cborUnsigned:
		r.text = strconv.AppendUint(r.text, n, 10)
	case major == cborNegative && n <= math.MaxInt64:
		// CBOR stores a negative integer x as -1-x.
		r.text = strconv.AppendInt(r.text, -1-int64(n), 10)
	case major == cborText:
		r.string(r.In.Take(n))
	case major == cborArray:
		r.list("[]", n, func() { r.item(depth + 1) })
	case major == cborMap:
		r.list("{}", n, func() { // a name that is no string is found when the text is parsed
			r.item(depth + 1)
			r.text = append(r.text, ':')
			r.item(depth + 1)
		})
	case major == cborTag:
		// The only supported tags are those of typed arrays, where the tag gives the type of the elements.
		r.numbers(cborElements[n])
	case major == cborSimple && size >= 2:
		r.float(floatOf(cborElement{size, 'f'}, n))
	case major == cborSimple && n >= 20 && n <= 22:
		// CBOR assigns the simple values 20, 21 and 22 to false, true and null.
		r.text = append(r.text, [...]string{"false", "true", "null"}[n-20]...)
	default:
		r.In.Fail()
	}
}

func (r *Converter) list(brackets string, n uint64, element func()) {
	r.text = append(r.text, brackets[0])
	for i := uint64(0); i < n && r.goesOn(); i++ {
		if i > 0 {
			r.text = append(r.text, ',')
		}
		element()
		r.Did(2)
	}
	r.text = append(r.text, brackets[1])
}

func (r *Converter) string(s []byte) {
	const hex = "0123456789abcdef"
	r.text = append(r.text, '"')
	for i := 0; i < len(s) && r.goesOn(); i++ {
		if i%r.BytesPerStep == 0 {
			r.Did(1)
		}
		if c := s[i]; c < ' ' || c == '"' || c == '\\' {
			r.text = append(r.text, '\\', 'u', '0', '0', hex[c>>4], hex[c&15])
		} else {
			r.text = append(r.text, c)
		}
	}
	r.text = append(r.text, '"')
}

// numbers reads the byte string of a typed array, which holds little-endian numbers of type e, and appends the numbers
// as a JSON array. e is zero for an unknown tag.
func (r *Converter) numbers(e cborElement) {
	major, n, _ := r.head()
	p := r.In.Take(n)
	if major != cborBytes || e.bytes == 0 || len(p)%e.bytes != 0 {
		r.In.Fail()
		return
	}

	r.list("[]", uint64(len(p)/e.bytes), func() {
		var bits uint64
		for i, b := range p[:e.bytes] {
			bits |= uint64(b) << (8 * i)
		}
		switch p = p[e.bytes:]; e.kind {
		case 'u':
			r.text = strconv.AppendUint(r.text, bits, 10)
		case 's':
			// The two shifts extend the sign of a signed element to 64 bits.
			unused := 64 - 8*e.bytes
			r.text = strconv.AppendInt(r.text, int64(bits<<unused)>>unused, 10)
		default:
			r.float(r.short(e, bits))
		}
	})
}

// float writes a number as Redis replies with it: the fewest digits, and a point or an exponent.
func (r *Converter) float(f float64) {
	from := len(r.text)
	switch size := math.Abs(f); {
	case math.IsNaN(f) || math.IsInf(f, 0):
		r.text = append(r.text, "null"...)
	case size == 0 || size >= 1e-5 && size < 1e16:
		if r.text = strconv.AppendFloat(r.text, f, 'f', -1, 64); !bytes.ContainsRune(r.text[from:], '.') {
			r.text = append(r.text, ".0"...)
		}
	default:
		r.text = strconv.AppendFloat(r.text, f, 'e', -1, 64)
		at := bytes.LastIndexByte(r.text, 'e') + 1
		exponent, _ := strconv.Atoi(string(r.text[at:])) // it has just been written
		r.text = strconv.AppendInt(r.text[:at], int64(exponent), 10)
	}
}

// short returns the number with the fewest digits that an element stands for: 0.3, and not 0.30000001192092896.
func (r *Converter) short(e cborElement, bits uint64) float64 {
	f := floatOf(e, bits)
	switch {
	case e.bytes == 8 || f == 0 || math.IsNaN(f) || math.IsInf(f, 0):
		return f
	case e.bytes == 4:
		return rounded(f, -1, 32)
	}

	// Package strconv has no shortest form for 16-bit floats, so the form is found by trial and then cached.
	key := uint32(e.kind)<<16 | uint32(bits)
	if near, known := r.shortest[key]; known {
		return near
	}

	size, below, above := math.Abs(f), math.Abs(floatOf(e, bits-1)), math.Abs(floatOf(e, bits+1))
	if math.IsInf(above, 0) {
		above = size + (size - below)
	}

	near := f
	// The last candidate that rounds back to the element is the shortest. A candidate exactly halfway between two
	// 16-bit floats rounds to the even float.
	for digits := 5; digits >= 0; digits-- {
		x := rounded(size, digits, 64)
		low, high := (size+below)/2, (size+above)/2
		isNearest := low < x && x < high
		winsTie := bits&1 == 0 && (x == low || x == high)
		if isNearest || winsTie {
			near = math.Copysign(x, f)
		}
	}

	if r.shortest == nil {
		r.shortest = map[uint32]float64{}
	}
	r.shortest[key] = near
	return near
}

// rounded returns a finite number with so many decimal digits after its first one; -1: as its size in bits needs.
func rounded(f float64, digits, bitSize int) float64 {
	var text [32]byte
	f, _ = strconv.ParseFloat(string(strconv.AppendFloat(text[:0], f, 'e', digits, bitSize)), 64)
	return f
}

// floatOf decodes the bits of a floating-point element of type e.
func floatOf(e cborElement, bits uint64) float64 {
	switch {
	case e.bytes == 8:
		return math.Float64frombits(bits)
	case e.bytes == 4:
		return float64(math.Float32frombits(uint32(bits)))
	case e.kind == 'b':
		// A bfloat16 is the upper half of a float32.
		return float64(math.Float32frombits(uint32(bits) << 16))
	}

	// An IEEE 754 half-precision float has a sign bit, 5 exponent bits with a bias of 15, and 10 fraction bits. The
	// fraction is read as an integer, so the exponent is lowered by 15+10. The exponent 0 marks a subnormal number,
	// which lacks the implicit leading bit (1024).
	var f float64
	switch exponent, fraction := int(bits>>10&31), float64(bits&1023); exponent {
	case 0:
		f = math.Ldexp(fraction, -24)
	case 31:
		f = math.Inf(1) // NaN has this exponent too, but both values become null in JSON.
	default:
		f = math.Ldexp(fraction+1024, exponent-25)
	}
	if bits&0x8000 != 0 {
		return -f
	}
	return f
}
