package value

import (
	"encoding/binary"
	"math"
)

// rdbOutput controls how an RDB encoder emits a value: into one buffer for a DUMP payload, or in flushed pieces for a
// file. The zero value appends to one buffer and reports no work.
type rdbOutput struct {
	RDBWork
	flush flusher

	avoidsTwoBackLens bool // write list elements with a version-dependent encoding as plain nodes (rdb_backlen.go)
	shortBackLens     bool // write the trailing lengths in stream listpacks as Redis 8.8 does
}

// string writes s as an RDB string, integer-encoded or compressed where possible, and flushes the buffer if it is
// full.
func (out rdbOutput) string(dst, s []byte) []byte {
	if len(s) > lzfMax {
		return out.raw(dst, s)
	}
	return out.flush.ifFull(appendRDBString(dst, s))
}

// raw writes s as an RDB string, possibly compressed but never integer-encoded, and flushes the buffer if it is full.
func (out rdbOutput) raw(dst, s []byte) []byte {
	if len(s) > lzfMax {
		return out.flush.raw(appendRDBLen(dst, len(s)), s)
	}
	return out.flush.ifFull(appendRDBRaw(dst, s))
}

// pack writes n encoded elements as an RDB string that holds a Redis listpack, and flushes the buffer if it is full.
func (out rdbOutput) pack(dst, elements []byte, n int) []byte {
	if len(elements) > lzfMax {
		return out.longPack(dst, packParts{elements}, n)
	}
	return out.flush.ifFull(appendRDBPack(dst, elements, n))
}

// longPack writes a Redis listpack that is too long to compress. p holds its n encoded elements in several slices.
func (out rdbOutput) longPack(dst []byte, p packParts, n int) []byte {
	size := p.size() + rdbPackOverhead
	dst = binary.LittleEndian.AppendUint32(appendRDBLen(dst, size), uint32(size))
	dst = binary.LittleEndian.AppendUint16(dst, uint16(min(n, math.MaxUint16)))
	for _, part := range p {
		dst = out.flush.raw(dst, part)
	}
	return append(dst, rdbPackEnd)
}

// textOf returns the text of an element without copying a string. An integer is formatted into *digits, so the result
// is valid until this buffer is reused.
func textOf(e Element, digits *[]byte) []byte {
	if !e.IsInt {
		return e.Str
	}
	*digits = e.Append((*digits)[:0])
	return *digits
}
