package value

import (
	"encoding/binary"
	"math"

	"github.com/laurocaetano/foxtail/engine/internal/suggest"
	"github.com/laurocaetano/foxtail/engine/keyspace"
)

// Append appends the DUMP payload of a record's value to dst, using the encoding options of m and reporting the work
// to m.Work.
func (m RDBMeter) Append(dst []byte, rec keyspace.Record) []byte {
	if s, isStream := rec.Object().(*Stream); isStream {
		kind, out := m.streamKind(s, rdbStreamKind(s))
		return appendRDBFooter(appendRDBStreamAs(dst, s, kind, out), len(dst), m.Work)
	}
	out := rdbOutput{RDBWork: m.Work, avoidsTwoBackLens: !m.LongBackLenOnly}
	return appendRDBFooter(appendRDBValue(dst, rec, out), len(dst), m.Work)
}

// AppendRDBValue appends a value's RDB type byte and data, without a footer. In an RDB file, the key must be inserted
// after the type byte.
func AppendRDBValue(dst []byte, rec keyspace.Record) []byte {
	return appendRDBValue(dst, rec, rdbOutput{})
}

func appendRDBValue(dst []byte, rec keyspace.Record, out rdbOutput) []byte {
	switch TypeOf(rec) {
	case TypeString:
		dst = out.string(append(dst, rdbString), rec.Value())
		out.wrote(len(rec.Value()))
	case TypeList:
		dst = appendRDBList(dst, rec, out)
	case TypeSet:
		dst = appendRDBSet(dst, rec, out)
	case TypeHash:
		dst = appendRDBHash(dst, rec, out)
	case TypeZset:
		dst = appendRDBZset(dst, rec, out)
	case TypeStream:
		s := rec.Object().(*Stream)
		dst = appendRDBStreamAs(dst, s, rdbStreamKind(s), out)
	case TypeJSON:
		dst = appendRDBJSON(dst, rec, out)
	case suggest.Type:
		dst = appendRDBSuggestions(dst, rec.Object().(*suggest.Dictionary), out)
	case TypeBloom:
		dst = appendRDBBloom(dst, rec.Object().(*Bloom).Filter, out)
	case TypeVectorSet:
		s := rec.Object().(*VectorSet)
		dst = appendRDBVectorSet(dst, s, graphForRedis(s, out.always), out)
	}
	return dst
}

// RDBVersion returns the lowest RDB version that can represent the record's value.
func RDBVersion(rec keyspace.Record) uint16 {
	switch obj := rec.Object().(type) {
	case *Stream:
		return rdbVersionOf(rdbStreamKind(obj))
	case *timedValue:
		switch {
		case obj.NextDeadlineMs() == 0:
		case TypeOf(rec) == TypeSet:
			return rdbVersion812
		default:
			return rdbVersion74
		}
	}
	return RDBVersionMin
}

func appendRDBLen(dst []byte, n int) []byte {
	switch {
	case n < 1<<6:
		return append(dst, rdbLen6|byte(n))
	case n < 1<<14:
		return append(dst, rdbLen14|byte(n>>8), byte(n))
	case n <= math.MaxUint32:
		return binary.BigEndian.AppendUint32(append(dst, rdbLen32), uint32(n))
	}
	return binary.BigEndian.AppendUint64(append(dst, rdbLen64), uint64(n))
}

// rdbIntLen is the maximum length of the decimal text of a 32-bit integer.
const rdbIntLen = 11

func appendRDBString(dst, s []byte) []byte {
	if len(s) <= rdbIntLen {
		if n, ok := ParseInt(s); ok && n == int64(int32(n)) {
			return appendRDBInt(dst, int32(n))
		}
	}
	return appendRDBRaw(dst, s)
}

func appendRDBInt(dst []byte, n int32) []byte {
	switch {
	case n == int32(int8(n)):
		return append(dst, rdbSpecial|rdbInt8, byte(n))
	case n == int32(int16(n)):
		return binary.LittleEndian.AppendUint16(append(dst, rdbSpecial|rdbInt16), uint16(n))
	}
	return binary.LittleEndian.AppendUint32(append(dst, rdbSpecial|rdbInt32), uint32(n))
}

// appendRDBList appends a list in Redis' quicklist format: the number of nodes, then each node's kind and contents.
func appendRDBList(dst []byte, rec keyspace.Record, out rdbOutput) []byte {
	const plain, packed = 1, 2 // the kinds of nodes: a single element, or a listpack
	dst = append(dst, rdbListQuick2)

	var blocks []*listBlock
	if l, _ := rec.Object().(*List); l != nil {
		blocks = l.blocks()
	} else {
		// A small list is a single listpack inside the record, and is treated as one block.
		blocks = []*listBlock{{buf: rec.Value(), head: packHead, n: packLen(rec.Value())}}
		if out.splitBlock(blocks[0]) == nil {
			return out.pack(append(appendRDBLen(dst, 1), packed), rec.Value()[packHead:], blocks[0].n)
		}
	}

	// The number of nodes comes first. splitBlock returns nil for a block that is written unchanged, as one node.
	count := 0
	for _, b := range blocks {
		count += max(1, len(out.splitBlock(b)))
	}
	dst = appendRDBLen(dst, count)

	for _, b := range blocks {
		switch nodes := out.splitBlock(b); {
		case nodes != nil:
			for _, node := range nodes {
				if node.plain != nil {
					dst = out.string(append(dst, plain), node.plain)
				} else {
					dst = out.pack(append(dst, packed), node.elements, node.n)
				}
			}
		case b.shared != nil:
			dst = out.packParts(append(dst, packed), packParts{}.withShared(b.shared), b.n)
		default:
			dst = out.pack(append(dst, packed), b.buf[b.head:], b.n)
		}
		out.wrote(b.size())
	}
	return dst
}

// appendRDBSet appends the RDB type and the members of a set. A set with expiring members has a format of its own.
func appendRDBSet(dst []byte, rec keyspace.Record, out rdbOutput) []byte {
	s := ReadSet(rec, true)
	if s.timed != nil && s.timed.NextDeadlineMs() != 0 {
		return appendRDBTimedSet(dst, &s, out)
	}
	if s.kind == setInts {
		return out.raw(append(dst, rdbSetIntset), s.blob)
	}

	dst = appendRDBLen(append(dst, rdbSet), s.Len())
	var digits []byte
	s.Each(func(m Element) bool {
		text := textOf(m, &digits)
		dst = out.string(dst, text)
		out.wrote(len(text))
		return true
	})
	return dst
}

func appendRDBTimedSet(dst []byte, s *Set, out rdbOutput) []byte {
	first := s.timed.NextDeadlineMs()
	dst = binary.LittleEndian.AppendUint64(append(dst, rdbSetTimed), uint64(first))
	dst = appendRDBLen(dst, s.Len())
	var digits []byte
	s.Each(func(m Element) bool {
		text := textOf(m, &digits)
		dst = out.string(appendRDBDeadline(dst, s.Deadline(text), first), text)
		out.wrote(len(text))
		return true
	})
	return dst
}

// appendRDBDeadline appends a field's deadline relative to the collection's earliest deadline, as unixMs-first+1. It
// writes 0 for no deadline.
func appendRDBDeadline(dst []byte, unixMs, first int64) []byte {
	if unixMs == 0 {
		return appendRDBLen(dst, 0)
	}
	return appendRDBLen(dst, int(unixMs-first+1))
}

// appendRDBHash appends the RDB type and the fields of a hash. A hash with expiring fields has a format of its own.
func appendRDBHash(dst []byte, rec keyspace.Record, out rdbOutput) []byte {
	h := ReadHash(rec, true)
	if h.timed != nil && h.timed.NextDeadlineMs() != 0 {
		return appendRDBTimedHash(dst, &h, out)
	}

	table := h.readTable(new(fieldTable))
	if table == nil {
		// The hash is stored as a listpack.
		return out.pack(append(dst, rdbHashListpack), h.pack[packHead:], packLen(h.pack))
	}

	dst = appendRDBLen(append(dst, rdbHash), h.Len())
	table.each(func(field, value []byte) bool {
		dst = out.string(out.string(dst, field), value)
		out.wrote(len(field) + len(value))
		return true
	})
	return dst
}

func appendRDBTimedHash(dst []byte, h *Hash, out rdbOutput) []byte {
	first := h.timed.NextDeadlineMs()
	dst = binary.LittleEndian.AppendUint64(append(dst, rdbHashTimed), uint64(first))
	dst = appendRDBLen(dst, h.Len())
	var digits []byte
	h.Each(func(field, value Element) bool {
		text := textOf(field, &digits)
		dst = out.string(appendRDBDeadline(dst, h.Deadline(text), first), text)
		text = textOf(value, &digits)
		dst = out.string(dst, text)
		out.wrote(len(field.Str) + len(text))
		return true
	})
	return dst
}

// appendRDBValkeyHash appends a hash with field deadlines in Valkey's RDB format.
func appendRDBValkeyHash(dst []byte, h Hash, out rdbOutput) []byte {
	dst = appendRDBLen(append(dst, rdbHashValkey), h.Len())
	var digits []byte
	h.Each(func(field, value Element) bool {
		text := textOf(field, &digits)
		ms := int64(-1)
		if until := h.Deadline(text); until != 0 {
			ms = until
		}
		dst = out.string(dst, text)
		text = textOf(value, &digits)
		dst = binary.LittleEndian.AppendUint64(out.string(dst, text), uint64(ms))
		return true
	})
	return dst
}

func appendRDBZset(dst []byte, rec keyspace.Record, out rdbOutput) []byte {
	s := ReadZset(rec, true)
	if s.z == nil {
		return out.pack(append(dst, rdbZsetListpack), s.pack[packHead:], packLen(s.pack))
	}
	dst = appendRDBLen(append(dst, rdbZset2), s.Len())
	s.z.order.ascend(0, func(x Scored) bool {
		dst = out.string(dst, stringBytes(x.Member))
		dst = binary.LittleEndian.AppendUint64(dst, math.Float64bits(x.Score))
		out.wrote(len(x.Member))
		return true
	})
	return dst
}
