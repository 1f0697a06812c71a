package jsondoc

import (
	"bytes"
	"encoding/binary"
	"iter"
	"math/bits"
)

// Limits of a document.
const (
	DepthMax = 128       // levels of values: 127 containers inside each other, and what the last one holds
	SizeMax  = 128 << 20 // bytes of the packed form
)

// Kind is the type of a value.
type Kind uint8

const (
	Null    Kind = iota
	Bool         // true or false
	Integer      // a number without fraction and exponent that fits an int64
	Number       // any other number
	String
	Array
	Object
)

// The first byte of a packed value.
const (
	tagNull = iota
	tagFalse
	tagTrue
	tagArray   // length as a varint, elements
	tagObject  // length as a varint, names and values
	tagString  // length as a varint, bytes that need no escape
	tagEscaped // like tagString, but some bytes need an escape in JSON
	tagDecimal // length as a varint, the text of a number (number.go)

	tagInt          = 8   // up to 15: 1 to 8 bytes, little-endian, with sign
	tagShortDecimal = 16  // up to 46: tagDecimal of 1 to 31 bytes
	tagTree         = 47  // only in the buffer of a Parser: 4 bytes, the number of a tree
	tagSmallInt     = 48  // up to 127: the integers from 0 to 79
	tagShortString  = 128 // up to 255: tagString of 0 to 127 bytes
)

// tags maps each tag byte to the kind and packed size of its values. Size 0 means that a varint length follows the
// tag.
var tags = func() (t [256]struct {
	kind Kind
	size uint8
}) {
	for tag := range t {
		kind, size := Null, 0
		switch {
		case tag >= tagShortString:
			kind, size = String, 1+tag-tagShortString
		case tag >= tagSmallInt:
			kind, size = Integer, 1
		case tag == tagTree:
			size = 5
		case tag >= tagShortDecimal:
			kind, size = Number, 2+tag-tagShortDecimal
		case tag >= tagInt:
			kind, size = Integer, 2+tag-tagInt
		case tag >= tagArray:
			kind = []Kind{Array, Object, String, String, Number}[tag-tagArray]
		case tag == tagNull:
			size = 1
		default:
			kind, size = Bool, 1
		}
		t[tag].kind, t[tag].size = kind, uint8(size)
	}
	return t
}()

// Value is a document or a part of one, to be read only. It is valid as long as the memory that it was made from, and
// until its Doc is changed. Several goroutines may read it. The zero Value must not be used.
type Value struct {
	b []byte // the packed form, unless it is a tree
	t *tree
}

// These are the shared values null, false, true, [] and {}.
var (
	NullValue   = Value{b: []byte{tagNull}}
	falseValue  = Value{b: []byte{tagFalse}}
	trueValue   = Value{b: []byte{tagTrue}}
	emptyArray  = Value{b: []byte{tagArray, 0}}
	emptyObject = Value{b: []byte{tagObject, 0}}
)

// BoolValue returns true or false.
func BoolValue(b bool) Value {
	if b {
		return trueValue
	}
	return falseValue
}

// FromPacked returns the value of bytes from Packed, without a copy.
func FromPacked(b []byte) Value { return Value{b: b} }

// Packed returns the bytes of a value; nil if it is a tree, which only a Doc can keep.
func (v Value) Packed() []byte { return v.b }

// Detached returns the value in memory of its own, which outlasts the Parser or the Editor that has made it.
func (v Value) Detached() Value { return Value{bytes.Clone(v.b), v.t} }

func (v Value) exists() bool { return v.b != nil || v.t != nil }

// Kind returns the type of the value.
func (v Value) Kind() Kind {
	if v.t != nil {
		return v.t.kind
	}
	return tags[v.b[0]].kind
}

// IsContainer reports whether the value is an array or an object.
func (v Value) IsContainer() bool { return v.Kind() >= Array }

// IsNumber reports whether the value is an Integer or a Number.
func (v Value) IsNumber() bool { return v.Kind() == Integer || v.Kind() == Number }

// Bool reports whether the value is true.
func (v Value) Bool() bool { return v.t == nil && v.b[0] == tagTrue }

// Str returns the bytes of a String, without quotes and escapes. They must not be changed.
func (v Value) Str() []byte { return v.content() }

// Size returns the length of the packed form, also of a tree. It takes constant time.
func (v Value) Size() int {
	if v.t != nil {
		return containerSize(v.t.root.size)
	}
	return len(v.b)
}

func containerSize(content int) int { return 1 + varintSize(content) + content }

func varintSize(n int) int { return (bits.Len(uint(n)|1) + 6) / 7 }

// content returns what follows the tag and the length of a packed value.
func (v Value) content() []byte {
	at := 1
	if tags[v.b[0]].size == 0 {
		for at++; v.b[at-1] >= 0x80; at++ {
		}
	}
	return v.b[at:]
}

// valueSize returns the length of the packed value with which b begins.
func valueSize(b []byte) int {
	if n := tags[b[0]].size; n != 0 {
		return int(n)
	}
	return sizeByVarint(b)
}

func sizeByVarint(b []byte) int {
	if b[1] < 0x80 {
		return 2 + int(b[1])
	}
	n, width := binary.Uvarint(b[1:])
	return 1 + width + int(n)
}

func appendHead(dst []byte, tag byte, length int) []byte {
	return binary.AppendUvarint(append(dst, tag), uint64(length))
}

func appendString(dst, s []byte, needsEscape bool) []byte {
	switch {
	case needsEscape:
		dst = appendHead(dst, tagEscaped, len(s))
	case len(s) < 256-tagShortString:
		dst = append(dst, byte(tagShortString+len(s)))
	default:
		dst = appendHead(dst, tagString, len(s))
	}
	return append(dst, s...)
}

// Len returns the number of elements or members of a container; 0 for other values.
func (v Value) Len() (n int) {
	if v.t != nil {
		return v.t.root.count
	}
	if t, floats := v.floats(); t != 0 {
		return len(floats) / t.width()
	}
	for range v.children {
		n++
	}
	return n
}

// IsEmpty reports whether the value is [] or {}.
func (v Value) IsEmpty() bool { return len(v.b) == 2 && v.IsContainer() }

// children goes through a container in its order. Names are packed; those of elements are nil.
func (v Value) children(yield func(name []byte, child Value) bool) {
	switch {
	case v.t != nil && v.t.kind == Object:
		v.t.members(yield)
	case v.t != nil:
		v.t.root.elements(0, yield)
	case v.b[0] == tagArray:
		v.elementsFrom(0, yield)
	case v.b[0] == tagObject:
		for b := v.content(); len(b) > 0; {
			at := nameSize(b)
			end := at + valueSize(b[at:])
			if !yield(b[:at], Value{b: b[at:end]}) {
				return
			}
			b = b[end:]
		}
	}
}

func eachElement(b []byte, yield func([]byte, Value) bool) bool {
	for len(b) > 0 {
		n := valueSize(b)
		if !yield(nil, Value{b: b[:n]}) {
			return false
		}
		b = b[n:]
	}
	return true
}

// elementsFrom goes through an array from an index on.
func (v Value) elementsFrom(i int, yield func([]byte, Value) bool) {
	if v.t != nil {
		v.t.root.elements(i, yield)
		return
	}
	if t, floats := v.floats(); t != 0 {
		t.each(floats, i, yield)
		return
	}
	b := v.content()
	eachElement(b[skipElements(b, i):], yield)
}

// skipElements returns the size of the first n elements of b, or of all.
func skipElements(b []byte, n int) (at int) {
	for ; n > 0 && at < len(b); n-- {
		at += valueSize(b[at:])
	}
	return at
}

// Elements goes through the elements of an array, or the values of an object.
func (v Value) Elements() iter.Seq[Value] {
	return func(yield func(Value) bool) {
		v.children(func(_ []byte, child Value) bool { return yield(child) })
	}
}

// Members iterates over the members of an object in order. Each name is valid only until the next iteration. REQUIRES:
// the value is an Object.
func (v Value) Members() iter.Seq2[[]byte, Value] {
	return func(yield func([]byte, Value) bool) {
		var buf []byte
		v.children(func(name []byte, child Value) bool {
			buf = unpackName(buf[:0], name)
			return yield(buf, child)
		})
	}
}

// At returns the array element at the zero-based index i, and whether it exists.
func (v Value) At(i int) (Value, bool) {
	child := v.child(step{index: i})
	return child, child.exists()
}

// step leads from a container to a child: by a packed name, or if that is nil, by an index.
type step struct {
	name  []byte
	index int
}

// child returns the member or element of v that s selects. It returns the zero Value if there is no such child or v is
// not a container.
func (v Value) child(s step) Value {
	if kind := v.Kind(); kind < Array || (kind == Object) != (s.name != nil) {
		return Value{}
	}
	if v.t != nil {
		return v.t.root.get(s)
	}
	if t, floats := v.floats(); t != 0 {
		return t.at(floats, s.index)
	}
	b := v.content()
	if _, at, end := locate(b, s); at < end {
		return Value{b: b[at:end]}
	}
	return Value{}
}

// locate finds the entry that s selects in the packed container content b. It returns the offsets of the entry's
// start, its value and its end. All three are len(b) if there is no such entry.
func locate(b []byte, s step) (start, at, end int) {
	if s.name == nil {
		if start = skipElements(b, s.index); start < len(b) {
			return start, start, start + valueSize(b[start:])
		}
	}
	for ; start < len(b); start = end {
		at = start + nameSize(b[start:])
		end = at + valueSize(b[at:])
		if b[start] == s.name[0] && b[at-1] == s.name[len(s.name)-1] && string(b[start:at]) == string(s.name) {
			return start, at, end
		}
	}
	return start, start, start
}

// height returns the nesting depth of containers in v, which is 0 for a scalar.
func (v Value) height(b *Budget) (n int) {
	if !v.IsContainer() {
		return 0
	}
	if t, _ := v.floats(); t != 0 {
		return 1
	}
	for _, child := range v.children {
		b.progress(1)
		n = max(n, child.height(b))
	}
	return n + 1
}
