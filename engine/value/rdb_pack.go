package value

import "encoding/binary"

// This file parses the compact encodings of small collections in RDB: listpack, ziplist and zipmap.

const (
	rdbPackHead     = 6 // size of a Redis listpack header: total bytes and element count
	rdbPackOverhead = rdbPackHead + 1
	rdbPackEnd      = 0xFF

	rdbPackUncounted = 0xFFFF // in a header, means that the element count is unknown
)

// eachListpack calls f for the elements of a Redis listpack. It returns false as soon as
// f does, or the listpack is malformed.
func (m *RDBMeter) eachListpack(p []byte, f func(Element) bool) (ok bool) {
	body, told, ok := listpackBody(p)
	if !ok {
		return false
	}
	n := 0
	for ; len(body) > 0; n++ {
		size, _ := m.packedSizeAt(body)
		if size < 0 {
			return false
		}
		e, _ := elementAt(body, 0)
		if !f(e) {
			return false
		}
		body = body[size:]
	}
	return n == told || told == rdbPackUncounted
}

const (
	ziplistHead  = 10 // header size: total bytes, offset of the last element, and element count
	ziplistEnd   = 0xFF
	ziplistLong  = 0xFE // the size of the previous element follows in four bytes
	ziplistShort = 0xF0 // 0xF1 to 0xFD are the numbers 0 to 12
)

// eachZiplist calls f for the elements of a ziplist, the predecessor of the listpack. It returns false if f returns
// false or the ziplist is malformed.
func eachZiplist(p []byte, f func(Element) bool) (ok bool) {
	if len(p) < ziplistHead+1 || uint64(binary.LittleEndian.Uint32(p)) != uint64(len(p)) || p[len(p)-1] != ziplistEnd {
		return false
	}

	// The header has the total size (4 bytes), the offset of the last entry (4 bytes) and the entry count.
	told := int(binary.LittleEndian.Uint16(p[8:]))
	pos := ziplistHead
	end := len(p) - 1
	n := 0
	before := 0
	for ; pos < end; n++ {
		start := pos
		// Each entry begins with the size of the previous entry.
		prev, size := int(p[pos]), 1
		if prev == ziplistLong {
			if end-pos < 5 {
				return false
			}
			prev, size = int(binary.LittleEndian.Uint32(p[pos+1:])), 5
		}

		e, used := ziplistElement(p[pos+size : end])
		if used == 0 || prev != before || !f(e) {
			return false
		}
		pos += size + used
		before = pos - start
	}

	return n == told || told == rdbPackUncounted
}

// ziplistElement decodes a ziplist element from b, which starts after the element's previous-length field. used is the
// number of bytes consumed, or 0 if the element is malformed.
func ziplistElement(b []byte) (e Element, used int) {
	if len(b) == 0 {
		return e, 0
	}

	// The top two bits select a string with a length of 6, 14 or 32 bits, or an integer. size is the header's size.
	head, size, n := b[0], 1, 0
	switch head >> 6 {
	case 0:
		n = int(head & 63)
	case 1:
		if len(b) < 2 {
			return e, 0
		}
		size, n = 2, int(head&63)<<8|int(b[1])
	case 2:
		if len(b) < 5 || head != 0x80 {
			return e, 0
		}
		size, n = 5, int(binary.BigEndian.Uint32(b[1:]))
	default:
		return ziplistInt(b)
	}

	if n > len(b)-size {
		return e, 0
	}
	return Element{Str: b[size : size+n : size+n]}, size + n
}

// ziplistInt decodes a ziplist integer, whose first byte selects a width of 8, 16, 24, 32 or 64 bits. used is the
// number of bytes consumed, or 0 if the integer is malformed.
func ziplistInt(b []byte) (e Element, used int) {
	head, b := b[0], b[1:]
	size := ziplistIntSize(head)
	if size > len(b) {
		return e, 0
	}
	e.IsInt = true
	switch {
	case head == 0xFE:
		e.Num = int64(int8(b[0]))
	case head == 0xC0:
		e.Num = int64(int16(binary.LittleEndian.Uint16(b)))
	case head == 0xF0:
		e.Num = int64(b[0]) | int64(b[1])<<8 | int64(int8(b[2]))<<16
	case head == 0xD0:
		e.Num = int64(int32(binary.LittleEndian.Uint32(b)))
	case head == 0xE0:
		e.Num = int64(binary.LittleEndian.Uint64(b))
	case head > ziplistShort && head < 0xFE:
		// The bytes 0xF1 to 0xFD stand for the numbers 0 to 12.
		e.Num = int64(head&15) - 1
	default:
		return e, 0
	}
	return e, 1 + size
}

// eachZipmap calls f alternately with the fields and values of a zipmap, the encoding of small hashes before Redis
// 2.6. It returns false if f returns false or the zipmap is malformed.
//
// A field or value of exactly 255 bytes counts as malformed too. A newer Redis can load and save such a file first.
func eachZipmap(p []byte, f func(Element) bool) (ok bool) {
	if len(p) < 2 || p[len(p)-1] != 0xFF {
		return false
	}

	// The strings lie between a count byte and the end marker. A length is one byte, or 254 followed by four bytes. A
	// value's length is followed by a byte that counts the unused bytes after the value.
	b := p[1 : len(p)-1]
	for value := false; len(b) > 0; value = !value {
		n, head := int(b[0]), 1
		if n == 254 {
			if len(b) < 5 {
				return false
			}
			n, head = int(binary.LittleEndian.Uint32(b[1:])), 5
		}

		free := 0
		if value {
			if len(b) <= head {
				return false
			}
			free = int(b[head])
			head++
		}

		fits := n <= len(b)-head && free <= len(b)-head-n
		if n == 255 || !fits || !f(Element{Str: b[head : head+n : head+n]}) {
			return false
		}
		b = b[head+n+free:]
	}
	return true
}

// ziplistIntSize returns how many bytes follow the first byte of a number.
func ziplistIntSize(head byte) int {
	switch head {
	case 0xFE:
		return 1
	case 0xC0:
		return 2
	case 0xF0:
		return 3
	case 0xD0:
		return 4
	case 0xE0:
		return 8
	}
	return 0
}
