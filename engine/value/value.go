package value

import (
	"cmp"
	"io"

	"github.com/laurocaetano/foxtail/engine/internal/suggest"
	"github.com/laurocaetano/foxtail/engine/keyspace"
)

// Type is the data type of a key's value. The numbers are part of the snapshot format.
type Type uint8

const (
	TypeString Type = 0
	TypeList   Type = 1
	TypeSet    Type = 2
	TypeZset   Type = 3
	TypeHash   Type = 4
	TypeStream Type = 6
	TypeJSON   Type = 7

	TypeVectorSet Type = 8
	TypeBloom     Type = 9
	// The number 10 is suggest.Type.

	TypeNone Type = 0xff // a sentinel that matches no stored value
)

var typeNames = map[Type]string{
	TypeString: "string", TypeList: "list", TypeSet: "set", TypeZset: "zset", TypeHash: "hash", TypeStream: "stream",
	TypeJSON: "ReJSON-RL", TypeVectorSet: "vectorset", TypeBloom: moduleBloom, suggest.Type: suggest.TypeName,
}

// String returns the name of the type, as TYPE replies it.
func (t Type) String() string { return typeNames[t] }

// TypeOf returns the type of a record.
func TypeOf(rec keyspace.Record) Type { return Type(rec.Type()) }

// Encodings of TypeString. All are the bytes of the string; they differ in what OBJECT
// ENCODING replies.
const (
	StringCompact uint8 = 0 // from SET or INCR: int, embstr or raw
	StringRaw     uint8 = 1 // from APPEND or SETRANGE: raw
	StringText    uint8 = 2 // from INCRBYFLOAT: embstr, even for a whole number
)

// embstrBytesMax is the longest string that Redis keeps in the same allocation as its
// object.
const embstrBytesMax = 44

func stringEncoding(rec keyspace.Record) string {
	if rec.Encoding() == StringRaw {
		return "raw"
	}
	b := rec.Value()
	if _, isInt := ParseInt(b); isInt && rec.Encoding() == StringCompact {
		return "int"
	}
	if len(b) <= embstrBytesMax {
		return "embstr"
	}
	return "raw"
}

// Len is the number of elements of a collection; 0 for a string, a document or a Bloom filter.
func Len(rec keyspace.Record) int {
	switch TypeOf(rec) {
	case TypeList:
		if l, ok := rec.Object().(*List); ok {
			return l.Len()
		}
		return packLen(rec.Value())
	case TypeSet:
		s := ReadSet(rec, true)
		return s.Len()
	case TypeHash:
		h := ReadHash(rec, true)
		return h.Len()
	case TypeZset:
		z := ReadZset(rec, true)
		return z.Len()
	case TypeStream:
		return rec.Object().(*Stream).Length
	case TypeVectorSet:
		return rec.Object().(*VectorSet).Len()
	}
	return 0
}

// EncodingOf is the name that OBJECT ENCODING replies.
func EncodingOf(rec keyspace.Record) string {
	if TypeOf(rec) == TypeString {
		return stringEncoding(rec)
	}
	if t := TypeOf(rec); t == TypeJSON || t == TypeVectorSet || t == TypeBloom || t == suggest.Type {
		return "raw"
	}

	switch o := rec.Object().(type) {
	case *Stream:
		return "stream"
	case *bigZset:
		return "skiplist"
	case *fieldTable:
		return "hashtable"
	case *timedValue:
		if o.table != nil {
			return "hashtable"
		}
		return "listpackex"
	case *List:
		if o.quick {
			return "quicklist"
		}
	case nil:
		// The collection is stored in the record's bytes, without an object.
		if isInlined(rec.Encoding()) {
			return "hashtable"
		}
		if TypeOf(rec) == TypeSet && rec.Encoding() == setInts {
			return "intset"
		}
	}
	return "listpack"
}

// Codec holds the functions that serialize one type's objects for snapshots. They are nil for a type whose values are
// always byte strings. Equal objects encode to equal bytes, regardless of the commands that built them. Decode does
// not retain its input, and returns an error for bytes that Encode cannot have produced.
type Codec struct {
	Encode func(dst []byte, obj keyspace.Object) []byte
	Decode func(b []byte) (keyspace.Object, error)
	// DecodeFrom decodes an object from the next size bytes of r, buffering only a small part at a time. A read error
	// is reported as a malformed value.
	DecodeFrom func(r io.Reader, size int) (keyspace.Object, error)
}

var codecs = [...]Codec{
	TypeList: codecFor(decodeList), TypeSet: codecFor(decodeSet), TypeHash: codecFor(decodeHash),
	TypeZset: codecFor(decodeZset), TypeStream: codecFor(decodeStream), TypeJSON: codecFor(decodeJSON),
	TypeVectorSet: codecFor(decodeVectorSet), TypeBloom: codecFor(decodeBloom),
	suggest.Type: codecFor(decodeSuggestions),
}

func codecFor(decode func(d *decoder) (keyspace.Object, error)) Codec {
	all := func(d decoder) (keyspace.Object, error) {
		obj, err := decode(&d)
		if err = cmp.Or(err, d.done()); err != nil {
			return nil, err
		}
		return obj, nil
	}
	return Codec{
		Encode:     encodeObject,
		Decode:     func(b []byte) (keyspace.Object, error) { return all(decoderIn(b)) },
		DecodeFrom: func(r io.Reader, size int) (keyspace.Object, error) { return all(decoderOf(r, size)) },
	}
}

func encodeObject(dst []byte, obj keyspace.Object) []byte {
	return obj.(Piecewise).EncodePieces(dst, nil)
}

// CodecOf returns the snapshot codec of a type, or false if the type is unknown.
func CodecOf(t Type) (Codec, bool) {
	if int(t) >= len(codecs) {
		return Codec{}, false
	}
	return codecs[t], t == TypeString || codecs[t].Decode != nil
}
