package value

import "encoding/binary"

// Servers disagree on the trailing length of a listpack element of exactly 2^14-1, 2^21-1 or 2^28-1 bytes. Older
// versions of Redis use the long form, as Foxtail does. Redis 8.8 and Valkey 9.1 use one byte less, and each server
// reads only its own form. So Foxtail reads both forms, and writes such an element of a list outside a listpack.

// hasTwoBackLens reports whether servers disagree on the trailing length of an element of n bytes.
func hasTwoBackLens(n int) bool { return n == 1<<14-1 || n == 1<<21-1 || n == 1<<28-1 }

// longStringHead is the size of the head of a string element from 4096 bytes on.
const longStringHead = 5

// shortElementSizeAt is elementSizeAt for an element with the short form; -1 for any other element.
func shortElementSizeAt(b []byte) int {
	if b[0] != 0xF0 || len(b) < longStringHead {
		return -1
	}
	n := longStringHead + int(binary.LittleEndian.Uint32(b[1:]))
	w := backLen(n) - 1
	if !hasTwoBackLens(n) || len(b) < n+w {
		return -1
	}
	var back [4]byte
	if putBackLen(back[:w], n); string(back[:w]) != string(b[n:n+w]) {
		return -1
	}
	return n + w
}

// packedSizeAt is elementSizeAt for a listpack of another server. isShort says that the element has the short form.
func (m *RDBMeter) packedSizeAt(b []byte) (size int, isShort bool) {
	if size = elementSizeAt(b); size >= 0 || m.LongBackLenOnly {
		return size, false
	}
	return shortElementSizeAt(b), true
}

// withLongBackLens returns a copy of well-formed elements in which all have the long form.
func (d *rdbReader) withLongBackLens(b []byte) []byte {
	long := make([]byte, 0, len(b)+len(b)>>13+1)
	for n := 0; len(b) > 0 && (n%elementsPerStep != 0 || d.did(1)); n++ {
		size, isShort := d.meter.packedSizeAt(b)
		if isShort {
			e, _ := elementAt(b, 0)
			long = appendElement(long, e.Str)
		} else {
			long = append(long, b[:size]...)
		}
		b = b[size:]
	}
	return long
}

// plainElement returns the only element of a list's block if that must not be written in a listpack, else nil.
func (out rdbOutput) plainElement(b *listBlock) []byte {
	if !out.avoidsTwoBackLens || b.n != 1 {
		return nil
	}
	if e, _ := b.elementAt(b.head); hasTwoBackLens(longStringHead + len(e.Str)) {
		return e.Str
	}
	return nil
}
