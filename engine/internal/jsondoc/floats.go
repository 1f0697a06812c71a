package jsondoc

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"math"
	"slices"
	"strconv"
	"sync/atomic"
)

// A float array has its numbers as binary floats of one type, without a tag for each. Its content is floatsMark, the
// FloatType, and the floats in little-endian order. It is never empty, and never a tree.
//
// An element reads as the shortest decimal that rounds to the float, so only sizes show whether an array is a float
// array. An edit that brings any other value turns it into an ordinary array. DUMP, RDB files and full synchronizations
// contain the rounded numbers as text, and RESTORE packs them again (Parser.PacksFloats).

// FloatType is the element format of a float array. The numeric values are stored in snapshots.
type FloatType uint8

const (
	FP16 FloatType = 1 + iota
	BF16
	FP32
	FP64
)

var floatTypes = [...]struct {
	name                  string
	width, mantissa, bias int
}{FP16: {"F16", 2, 10, 15}, BF16: {"BF16", 2, 7, 127}, FP32: {"F32", 4, 23, 127}, FP64: {"F64", 8, 52, 1023}}

const (
	// floatsMark is the first content byte of a float array. It is unambiguous because no element of a stored array
	// starts with this tag.
	floatsMark = tagTree
	// floatsMax is the most bytes of floats in one array, since an edit copies them all.
	floatsMax = 128 << 10
	// decimalMax is the most bytes that a float takes as a decimal.
	decimalMax = 14
	// floatSteps is the work of turning a float into a decimal, or the reverse.
	floatSteps = 4
	// storedFloats begins a float array in the text of AppendStoredPieces. Its content follows in hexadecimal digits.
	storedFloats = '#'
)

func (t FloatType) width() int { return floatTypes[t].width }

// round returns the bits of the nearest float, and whether that is finite.
func (t FloatType) round(f float64) (bits uint64, fits bool) {
	if t == FP64 {
		return math.Float64bits(f), true
	}
	ft := &floatTypes[t]
	if f != 0 {
		_, exponent := math.Frexp(f)
		exponent = max(exponent-1, 1-ft.bias)
		significand := math.RoundToEven(math.Ldexp(math.Abs(f), ft.mantissa-exponent))
		bits = uint64(exponent+ft.bias-1)<<ft.mantissa + uint64(significand)
	}
	return bits | math.Float64bits(f)>>63<<(8*ft.width-1), bits < uint64(2*ft.bias+1)<<ft.mantissa
}

// exact decodes the bits of a float of type t to a float64, without rounding.
func (t FloatType) exact(bits uint64) float64 {
	ft := &floatTypes[t]
	significand, exponent := bits&(1<<ft.mantissa-1), int(bits>>ft.mantissa)&(2*ft.bias+1)
	if exponent > 0 {
		significand |= 1 << ft.mantissa
	}
	f := math.Ldexp(float64(significand), max(exponent, 1)-ft.bias-ft.mantissa)
	if bits>>(8*ft.width-1) != 0 {
		return -f
	}
	return f
}

// shortHalves caches shortHalf for FP16 and BF16, as the bits of doubles; 0: not known yet.
var shortHalves [2][1 << 16]atomic.Uint64

// shortHalf returns the double with the fewest decimal digits that rounds to a float of 16 bits.
func (t FloatType) shortHalf(bits uint64) float64 {
	cached := &shortHalves[t-FP16][bits]
	if known := cached.Load(); known != 0 {
		return math.Float64frombits(known)
	}
	for precision := 0; ; precision++ { // five digits always suffice
		short, _ := strconv.ParseFloat(strconv.FormatFloat(t.exact(bits), 'e', precision, 64), 64) // it is a number
		if rounded, fits := t.round(short); fits && rounded == bits {
			cached.Store(math.Float64bits(short))
			return short
		}
	}
}

func (t FloatType) bitsAt(floats []byte) uint64 {
	var b [8]byte
	copy(b[:], floats[:t.width()])
	return binary.LittleEndian.Uint64(b[:])
}

func (t FloatType) appendBits(dst []byte, bits uint64) []byte {
	return binary.LittleEndian.AppendUint64(dst, bits)[:len(dst)+t.width()]
}

// appendDecimal appends the float with the given bits to dst as a packed Number, using the shortest decimal that
// round-trips.
func (t FloatType) appendDecimal(dst []byte, bits uint64) []byte {
	switch t {
	case FP64:
		return appendFloat(dst, math.Float64frombits(bits), 64)
	case FP32:
		f := float64(math.Float32frombits(uint32(bits)))
		// This float lies halfway between two shortest decimals, and the choice of strconv depends on the version of
		// Go. Stored arrays were written with the larger decimal.
		if math.Abs(f) == 0x1p-12 {
			return appendFloat(dst, math.Copysign(0.00024414063, f), 64)
		}
		return appendFloat(dst, f, 32)
	}
	return appendFloat(dst, t.shortHalf(bits), 64)
}

// holds reports whether v can be stored as a float of type t and read back with identical text, and returns that
// float's bits.
func (t FloatType) holds(v Value) (bits uint64, ok bool) {
	if v.Kind() != Number || len(v.b) > decimalMax {
		return 0, false
	}
	var buf [decimalMax]byte
	bits, ok = t.round(v.Float())
	return bits, ok && bytes.Equal(t.appendDecimal(buf[:0], bits), v.b)
}

// floats returns the type and the floats of a float array; 0 for other values.
func (v Value) floats() (t FloatType, floats []byte) {
	if v.t != nil || v.b[0] != tagArray {
		return 0, nil
	}
	if b := v.content(); len(b) > 0 && b[0] == floatsMark {
		return FloatType(b[1]), b[2:]
	}
	return 0, nil
}

// each yields the packed floats as Values, starting at the given index. The Values remain valid after the call.
func (t FloatType) each(floats []byte, from int, yield func([]byte, Value) bool) {
	var chunk []byte
	for at := min(from, len(floats)) * t.width(); at < len(floats); at += t.width() {
		if cap(chunk)-len(chunk) < decimalMax {
			chunk = make([]byte, 0, min(decimalMax*(len(floats)-at)/t.width(), 1024))
		}
		start := len(chunk)
		if chunk = t.appendDecimal(chunk, t.bitsAt(floats[at:])); !yield(nil, Value{b: slices.Clip(chunk[start:])}) {
			return
		}
	}
}

// at returns an element; the zero Value if there is none.
func (t FloatType) at(floats []byte, i int) Value {
	if i < 0 || i >= len(floats)/t.width() {
		return Value{}
	}
	return Value{b: t.appendDecimal(make([]byte, 0, decimalMax), t.bitsAt(floats[i*t.width():]))}
}

// ordinary converts packed binary floats to a regular JSON array of decimal numbers.
func (t FloatType) ordinary(floats []byte, owner *token) Value {
	b := builder{owner: owner, limit: runMax()}
	t.each(floats, 0, func(_ []byte, v Value) bool {
		b.add(entry{value: v})
		return true
	})
	return b.tree(Array, 0).packedIfSmall()
}

// array returns the float array of floats, or an ordinary one if they are too many.
func (t FloatType) array(floats []byte) Value {
	if len(floats) > floatsMax {
		return t.ordinary(floats, nil)
	}
	b := appendHead(make([]byte, 0, containerSize(2+len(floats))), tagArray, 2+len(floats))
	return Value{b: append(append(b, floatsMark, byte(t)), floats...)}
}

// growthMax returns by how many bytes a float array may grow when it becomes an ordinary one; 0 for other values.
func (v Value) growthMax() int {
	if t, floats := v.floats(); t != 0 {
		return len(floats) / t.width() * decimalMax
	}
	return 0
}

// withFloat returns the float array c after a put, insert or removal at index i. The result is an ordinary array if v
// cannot be stored exactly, or the array grows too large.
func (e *Editor) withFloat(c Value, i int, how change, v Value) Value {
	t, floats := c.floats()
	if how == remove {
		return e.spliced(c, i, i+1, nil)
	}
	if bits, ok := t.holds(v); ok && how == put {
		return e.spliced(c, i, i+1, t.appendBits(nil, bits))
	} else if ok && len(floats) < floatsMax {
		return e.spliced(c, i, i, t.appendBits(nil, bits))
	}
	e.budget.Spend(len(floats) / t.width() * floatSteps)
	return e.with(t.ordinary(floats, e.owner()), step{index: i}, how, v)
}

// spliced returns the float array c with the elements [from, to) replaced by the packed floats in added.
func (e *Editor) spliced(c Value, from, to int, added []byte) Value {
	t, floats := c.floats()
	from, to = min(from*t.width(), len(floats)), min(to*t.width(), len(floats))
	e.budget.Spend(len(floats) / 2048)
	if to-from == len(floats) && added == nil {
		return emptyArray
	}
	return e.joined(c, c.content()[:2+from], added, floats[to:])
}

// packedFrom is the number of elements from which Parser.PacksFloats makes a float array.
const packedFrom = 16

// floatArray converts packed array elements to a float array if p.Floats or p.PacksFloats calls for that. Otherwise it
// returns the zero Value.
func (p *Parser) floatArray(elements []byte) Value {
	count := 0
	if len(elements) == 0 || !eachElement(elements, func(_ []byte, v Value) bool { count++; return v.IsNumber() }) {
		return Value{}
	}
	if p.Floats != 0 {
		return p.rounded(elements)
	}

	// Take the narrowest type that holds every element exactly. The floats and their two header bytes must be smaller
	// than the packed elements.
	for t := FP16; t <= FP32 && count >= packedFrom && count*t.width() < min(len(elements)-2, floatsMax+1); t++ {
		var floats []byte
		isExact := eachElement(elements, func(_ []byte, v Value) bool {
			bits, ok := t.holds(v)
			floats = t.appendBits(floats, bits)
			return ok
		})
		p.worked(len(floats) / t.width() * floatSteps)
		if isExact {
			return t.array(floats)
		}
	}
	return Value{}
}

// rounded rounds the packed numeric elements to the type p.Floats and returns them as an array. It sets p.err if a
// number is out of range.
func (p *Parser) rounded(elements []byte) Value {
	t := p.Floats
	// An array that exceeds floatsMax cannot be a float array. unpack then moves the rounded numbers to this builder.
	long := builder{limit: runMax()}
	floats := []byte(nil)
	unpack := func() {
		t.each(floats, 0, func(_ []byte, v Value) bool { long.add(entry{value: v}); return true })
		floats = floats[:0]
	}

	eachElement(elements, func(_ []byte, v Value) bool {
		bits, fits := t.round(v.Float())
		if !fits {
			return p.fail("value out of range for " + floatTypes[t].name)
		}

		if floats = t.appendBits(floats, bits); len(floats)%1024 == 0 {
			p.worked(1024 / t.width() * floatSteps)
			if len(floats) > floatsMax || long.leaves != nil {
				unpack()
			}
		}
		return true
	})

	switch {
	case p.err != nil:
		return Value{}
	case long.leaves == nil:
		return t.array(floats)
	}
	unpack()
	return long.tree(Array, 0)
}

// storedFloatArray reads what appendStoredFloats has written.
// After a marker byte, the text has the float type and then the floats, all in hexadecimal.
func (p *Parser) storedFloatArray() bool {
	text := p.text[p.at+1:]
	if end := bytes.IndexAny(text, ",]}"); end >= 0 {
		text = text[:end]
	}
	p.at += 1 + len(text)

	b, err := hex.AppendDecode(nil, text)
	hasValidLength := len(b) >= 2 && len(b) <= 1+floatsMax
	hasKnownType := len(b) > 0 && b[0] >= byte(FP16) && b[0] <= byte(FP64)
	if err != nil || !hasValidLength || !hasKnownType {
		return p.fail("invalid float array")
	}

	t, floats := FloatType(b[0]), b[1:]
	// Infinities and NaNs, which JSON cannot express, have all bits of the exponent set.
	infinite := uint64(2*floatTypes[t].bias+1) << floatTypes[t].mantissa
	for float := range slices.Chunk(floats, t.width()) {
		if len(float) < t.width() || t.bitsAt(float)&infinite == infinite {
			return p.fail("invalid float array")
		}
	}

	p.buf = append(p.buf, t.array(floats).b...)
	return true
}

func appendStoredFloats(dst []byte, v Value) []byte {
	return hex.AppendEncode(append(dst, storedFloats), v.content()[1:])
}
