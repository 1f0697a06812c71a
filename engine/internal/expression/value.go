package expression

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"math"
	"slices"
	"strconv"

	"github.com/laurocaetano/foxtail/engine/binread"
)

// Kind is the type of a Value.
type Kind uint8

// These are the kinds of a Value. Compare sorts values of different kinds in this order.
const (
	Missing Kind = iota // a row does not have the property
	Null
	Number
	String
	List
)

// Value is the result of an expression, or a property of a row. Nobody changes the bytes of a Value.
type Value struct {
	Kind   Kind
	Number float64
	Text   []byte
	more   *more
}

// more holds the rarely needed parts of a Value: the items of a list, and an alternative text for replies.
type more struct {
	items []Value
	shown []byte
	size  int // size is the memory of the fields items and shown, in bytes.
}

// ValueBytes is the memory of a Value without its text.
const ValueBytes = 48

// NumberOf returns n as a Value of the kind Number.
func NumberOf(n float64) Value { return Value{Kind: Number, Number: n} }

// StringOf returns text as a Value of the kind String, without copying the bytes.
func StringOf(text []byte) Value { return Value{Kind: String, Text: text} }

// ListOf returns items as a Value of the kind List, without copying the slice.
func ListOf(items []Value) Value {
	m := &more{items: items, size: ValueBytes}
	for i := range items {
		m.size = min(m.size+items[i].Size(), math.MaxInt32)
	}
	return Value{Kind: List, more: m}
}

// ShownAs returns a value that behaves like v in expressions but appears as text in replies. REQUIRES: v is not a
// List.
func (v Value) ShownAs(text []byte) Value {
	v.more = &more{shown: text, size: ValueBytes + len(text)}
	return v
}

// Shown returns the reply text that ShownAs has attached to v, or nil if there is none.
func (v *Value) Shown() []byte {
	if v.more == nil {
		return nil
	}
	return v.more.shown
}

// Items returns the items of a List, and nil for another value.
func (v *Value) Items() []Value {
	if v.more == nil {
		return nil
	}
	return v.more.items
}

// Size returns the memory of v in bytes, including text and list items that v may share with other values.
func (v *Value) Size() int {
	if v.more != nil {
		return ValueBytes + len(v.Text) + v.more.size
	}
	return ValueBytes + len(v.Text)
}

// Clone returns a copy that shares no bytes with v.
func (v Value) Clone() Value {
	v.Text = bytes.Clone(v.Text)
	if v.more != nil {
		v.more = &more{items: slices.Clone(v.more.items), shown: bytes.Clone(v.more.shown), size: v.more.size}
		for i, item := range v.more.items {
			v.more.items[i] = item.Clone()
		}
	}
	return v
}

// IsTrue reports whether a value passes a FILTER.
func (v *Value) IsTrue() bool {
	return v.Kind == Number && v.Number != 0 || v.Kind == String && len(v.Text) > 0 || len(v.Items()) > 0
}

// AsNumber converts a Number or a numeric String to a float64. ok is false for other values. As in Redis, the empty
// string is 0.
func (v *Value) AsNumber() (n float64, ok bool) {
	if v.Kind != String {
		return v.Number, v.Kind == Number
	}
	if len(v.Text) == 3 && bytes.EqualFold(v.Text, []byte("nan")) {
		return math.NaN(), true
	}
	n, ok = ParseNumber(v.Text)
	return n, ok || len(v.Text) == 0
}

// Compare is a total order of values: by kind, and then by content. NaN is the least number.
func Compare(a, b *Value) int {
	order := cmp.Compare(a.Kind, b.Kind)
	switch {
	case order != 0:
		return order
	case a.Kind == Number:
		order = cmp.Compare(a.Number, b.Number)
	case a.Kind == String:
		order = bytes.Compare(a.Text, b.Text)
	case a.Kind == List:
		return slices.CompareFunc(a.Items(), b.Items(), func(x, y Value) int { return Compare(&x, &y) })
	}
	if order != 0 || a.more == b.more {
		return order
	}
	return bytes.Compare(a.Shown(), b.Shown())
}

// Canonical returns v with -0 replaced by 0 and any NaN by the standard NaN, so that numbers that Compare finds equal
// have the same bits.
func (v Value) Canonical() Value {
	if v.Number == 0 {
		v.Number = 0
	} else if v.Number != v.Number {
		v.Number = math.NaN()
	}
	return v
}

const (
	isShown      = 0x80 // isShown is the first byte of an encoded value that has a text from ShownAs.
	listDepthMax = 1024
)

// Append appends the binary encoding of v to dst. The function Read decodes it.
func (v *Value) Append(dst []byte) []byte {
	if shown := v.Shown(); shown != nil {
		dst = append(binary.AppendUvarint(append(dst, isShown), uint64(len(shown))), shown...)
	}
	switch dst = append(dst, byte(v.Kind)); v.Kind {
	case Number:
		n := v.Number
		if n != n {
			n = math.NaN() // The sign and payload of a NaN depend on the processor.
		}
		dst = binary.LittleEndian.AppendUint64(dst, math.Float64bits(n))
	case String:
		dst = append(binary.AppendUvarint(dst, uint64(len(v.Text))), v.Text...)
	case List:
		dst = binary.AppendUvarint(dst, uint64(len(v.more.items)))
		for i := range v.more.items {
			dst = v.more.items[i].Append(dst)
		}
	}
	return dst
}

// Read decodes a value that Value.Append has encoded. The value aliases the reader's buffer.
func Read(r *binread.Reader) Value { return read(r, 0) }

func read(r *binread.Reader, depth int) (v Value) {
	var shown []byte
	first := r.Byte()
	if first == isShown {
		shown = r.Bytes()
		first = r.Byte()
	}

	switch v.Kind = Kind(first); {
	case v.Kind > List || depth > listDepthMax:
		r.Fail()
		return Value{}
	case v.Kind == Number:
		v.Number = math.Float64frombits(r.Uint64())
	case v.Kind == String:
		v.Text = r.Bytes()
	case v.Kind == List:
		var items []Value
		for n := r.Count(1); n > 0 && !r.Failed; n-- {
			items = append(items, read(r, depth+1))
		}
		return ListOf(items)
	}

	if shown != nil {
		return v.ShownAs(shown)
	}
	return v
}

// AppendNumber appends n to dst as Redis formats numbers in aggregation results: an integer in full, and other numbers
// with 12 significant digits.
func AppendNumber(dst []byte, n float64) []byte {
	switch {
	case n != n:
		return append(dst, "nan"...)
	case math.IsInf(n, 1):
		return append(dst, "inf"...)
	case math.IsInf(n, -1):
		return append(dst, "-inf"...)
	case n == math.Trunc(n) && n < 1<<63 && n >= -1<<63:
		return strconv.AppendInt(dst, int64(n), 10)
	}
	return strconv.AppendFloat(dst, n, 'g', 12, 64)
}

// ParseNumber parses text as a float64. It accepts infinities, and rejects NaN and numbers that overflow.
func ParseNumber(text []byte) (float64, bool) {
	if len(text) == 0 || len(text) > 5000 {
		return 0, false
	}
	whole, i := 0.0, 0
	for ; i < min(len(text), 15) && text[i]-'0' <= 9; i++ { // Up to 15 digits are exact in a float64.
		whole = float64(whole*10) + float64(text[i]-'0')
	}
	if i == len(text) {
		return whole, true
	}
	n, err := strconv.ParseFloat(string(text), 64)
	if err != nil || n != n || bytes.IndexByte(text, '_') >= 0 { // Go allows _ between digits
		return 0, false
	}
	return n, true
}
