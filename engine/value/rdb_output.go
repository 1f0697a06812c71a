package value

import (
	"encoding/binary"
	"math"
)

// rdbOutput is where the form of a value goes: into one buffer for a payload, or piece by piece into a file. The zero
// value appends to one buffer and reports no work.
type rdbOutput struct {
	RDBWork
	flush flusher

	avoidsTwoBackLens bool // in lists: see rdb_backlen.go
	shortBackLens     bool // in streams
}

// string is appendRDBString.
func (out rdbOutput) string(dst, s []byte) []byte {
	if len(s) > lzfMax {
		return out.raw(dst, s)
	}
	return out.flush.ifFull(appendRDBString(dst, s))
}

// raw is appendRDBRaw.
func (out rdbOutput) raw(dst, s []byte) []byte {
	if len(s) > lzfMax {
		return out.flush.raw(appendRDBLen(dst, len(s)), s)
	}
	return out.flush.ifFull(appendRDBRaw(dst, s))
}

// pack is appendRDBPack.
func (out rdbOutput) pack(dst, elements []byte, n int) []byte {
	if len(elements) > lzfMax {
		return out.longPack(dst, packParts{elements}, n)
	}
	return out.flush.ifFull(appendRDBPack(dst, elements, n))
}

// longPack is pack for elements in parts that are too long to be compressed.
func (out rdbOutput) longPack(dst []byte, p packParts, n int) []byte {
	size := p.size() + rdbPackOverhead
	dst = binary.LittleEndian.AppendUint32(appendRDBLen(dst, size), uint32(size))
	dst = binary.LittleEndian.AppendUint16(dst, uint16(min(n, math.MaxUint16)))
	for _, part := range p {
		dst = out.flush.raw(dst, part)
	}
	return append(dst, rdbPackEnd)
}

// textOf returns the text of an element without a copy. That of a number is in digits, and valid until the next call.
func textOf(e Element, digits *[]byte) []byte {
	if !e.IsInt {
		return e.Str
	}
	*digits = e.Append((*digits)[:0])
	return *digits
}
