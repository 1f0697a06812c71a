package keyspace

import (
	"bytes"
	"encoding/binary"
)

// A leaf holds the handles of consecutive keys of the ordered tree, in one block without pointers:
//
//	n u16 | epoch u48 | prefix u32 | sepLen u32 | sep, padded to 4 | heads cap x u32 | handles cap x u32
//
// sep is the separator by which the tree orders the leaf, and never changes. It is greater than the last key of the
// preceding leaf, and not greater than this leaf's first key. Only the first leaf may hold keys below its separator.
// All keys of the leaf begin with sep[:prefix]. A head is the next four bytes of a key as a number, padded with zeros,
// so most comparisons read no record. The capacity (cap) follows from the size of the block.
//
// An epoch of 48 bits lasts for 89 years in a process that takes 100,000 snapshots of one database per second.
type leaf []byte

const (
	leafHeader = 16
	leafBlock  = 2048 // maximum size of a leaf in bytes, unless its separator is long
	leafKeys   = 256
)

// leafSteps lists the sizes in bytes in which leaves are allocated. They match Go's size classes, so no memory is lost
// to rounding.
var leafSteps = [...]int{128, 256, 384, 512, 768, 1024, 1280, 1536, 1792, leafBlock}

func (l leaf) n() int           { return int(binary.LittleEndian.Uint16(l)) }
func (l leaf) setN(n int)       { binary.LittleEndian.PutUint16(l, uint16(n)) }
func (l leaf) cap() int         { return min((len(l)-leafStart(l.sepLen()))>>3, leafKeys) }
func (l leaf) prefix() int      { return int(binary.LittleEndian.Uint32(l[8:])) }
func (l leaf) setPrefix(n int)  { binary.LittleEndian.PutUint32(l[8:], uint32(n)) }
func (l leaf) epoch() uint64    { return binary.LittleEndian.Uint64(l) >> 16 }
func (l leaf) sepLen() int      { return int(binary.LittleEndian.Uint32(l[12:])) }
func (l leaf) sep() []byte      { return l[leafHeader : leafHeader+l.sepLen()] }
func (l leaf) handlesAt() int   { return leafStart(l.sepLen()) + 4*l.cap() }
func (l leaf) heads() leafWords { return leafWords(l[leafStart(l.sepLen()):l.handlesAt()]) }
func (l leaf) handles() leafWords {
	at := l.handlesAt()
	return leafWords(l[at : at+4*l.cap()])
}

func leafStart(sepLen int) int { return leafHeader + (sepLen+3)&^3 }

// leafWords is an array of little-endian uint32 values inside a leaf.
type leafWords []byte

func (w leafWords) at(i int) uint32     { return binary.LittleEndian.Uint32(w[4*i:]) }
func (w leafWords) set(i int, v uint32) { binary.LittleEndian.PutUint32(w[4*i:], v) }

// leafMax returns the maximum number of keys in a leaf whose separator key has sepLen bytes.
func leafMax(sepLen int) int {
	if start := leafStart(sepLen); start <= leafBlock/8 {
		return min((leafBlock-start)/8, leafKeys)
	}
	return leafKeys
}

// leafSize returns the bytes to allocate for a leaf whose separator key has sepLen bytes. room is the minimum number
// of keys that must fit.
func leafSize(sepLen, room int) int {
	start := leafStart(sepLen)
	if start > leafBlock/8 {
		return start + 8*max(room, 32)
	}
	for _, size := range leafSteps {
		if (size-start)/8 >= room {
			return size
		}
	}
	return leafBlock
}

// reset initializes l as an empty leaf with the given separator key and snapshot epoch.
func (l leaf) reset(sep []byte, epoch uint64) {
	clear(l[:leafHeader])
	binary.LittleEndian.PutUint64(l, epoch<<16)
	binary.LittleEndian.PutUint32(l[12:], uint32(len(sep)))
	copy(l[leafHeader:], sep)
}

// take appends the entries [i, j) of another leaf to l. Both leaves must have the same key prefix.
func (l leaf) take(from leaf, i, j int) {
	n := l.n()
	copy(l.heads()[4*n:], from.heads()[4*i:4*j])
	copy(l.handles()[4*n:], from.handles()[4*i:4*j])
	l.setN(n + j - i)
}

func (l leaf) insert(i int, head uint32, h handle) {
	n := l.n()
	heads, handles := l.heads(), l.handles()
	copy(heads[4*i+4:4*n+4], heads[4*i:4*n])
	copy(handles[4*i+4:4*n+4], handles[4*i:4*n])
	heads.set(i, head)
	handles.set(i, h)
	l.setN(n + 1)
}

func (l leaf) remove(i int) {
	n := l.n()
	heads, handles := l.heads(), l.handles()
	copy(heads[4*i:], heads[4*i+4:4*n])
	copy(handles[4*i:], handles[4*i+4:4*n])
	l.setN(n - 1)
}

// indexOf returns the position of the record handle h in the leaf, or -1. It scans the handles sequentially. A binary
// search by key would be slower, because each step would wait for a CPU cache miss.
func (l leaf) indexOf(h handle) int {
	var word [4]byte
	binary.LittleEndian.PutUint32(word[:], h)
	for handles, at := l.handles()[:4*l.n()], 0; ; at++ {
		skipped := bytes.Index(handles[at:], word[:])
		if skipped < 0 {
			return -1
		}
		at += skipped
		if at%4 == 0 { // Otherwise the match consists of parts of two handles.
			return at / 4
		}
	}
}

// headOf returns the four bytes of key after prefix bytes, padded with zeros.
func headOf(key []byte, prefix int) uint32 {
	if len(key) >= prefix+4 {
		return binary.BigEndian.Uint32(key[prefix:])
	}
	var h uint32
	for i := range 4 {
		h <<= 8
		if prefix+i < len(key) {
			h |= uint32(key[prefix+i])
		}
	}
	return h
}

// equalHeads narrows a search to the positions [lo, hi) whose keys match key in the four bytes after the leaf's common
// prefix. If key lacks this prefix, the range is empty and lies at the start or the end of the leaf, wherever key
// sorts.
func (l leaf) equalHeads(key []byte) (lo, hi int) {
	n, p := l.n(), l.prefix()
	if p > 0 {
		if c := bytes.Compare(key[:min(p, len(key))], l.sep()[:p]); c != 0 {
			if c < 0 {
				return 0, 0
			}
			return n, n
		}
	}
	head, heads := headOf(key, p), l.heads()
	lo, hi = 0, n
	for lo < hi {
		m := int(uint(lo+hi) >> 1)
		if heads.at(m) < head {
			lo = m + 1
		} else {
			hi = m
		}
	}
	for hi < n && heads.at(hi) == head {
		hi++
	}
	return lo, hi
}

// shorten reduces the leaf's common prefix to p bytes. It recomputes the heads (the four cached bytes of each key)
// from the separator and the old heads, without reading records.
func (l leaf) shorten(p int) {
	old := l.prefix()
	first := headOf(l.sep()[:old], p)
	shift := 8 * min(old-p, 4)
	heads := l.heads()
	for i := range l.n() {
		heads.set(i, first|uint32(uint64(heads.at(i))>>shift))
	}
	l.setPrefix(p)
}

func commonPrefix(a, b []byte) int {
	n := min(len(a), len(b))
	i := 0
	for i+8 <= n {
		if binary.LittleEndian.Uint64(a[i:]) != binary.LittleEndian.Uint64(b[i:]) {
			break
		}
		i += 8
	}
	for i < n && a[i] == b[i] {
		i++
	}
	return i
}
