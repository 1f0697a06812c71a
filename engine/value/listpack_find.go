package value

import "math/bits"

// packFind searches a listpack from offset pos and returns the offset of the first element equal to w, or -1. A step
// of 1 compares every element, and a step of 2 compares only the first element of each pair.
//
// Short strings and small integers are compared as they are encoded. The first byte holds the length of a string, and
// names of one length mostly differ in their last byte, so these two bytes reject nearly all other elements.
func packFind(p []byte, pos, step int, w wanted) int {
	first, last := w.ends()
	// int13 is the two-byte encoding of w as a 13-bit integer, or -1, which matches no element.
	int13 := -1
	if w.IsInt && w.Num >= -4096 && w.Num <= 4095 {
		int13 = 0xC000 | int(w.Num)&0x1FFF
	}

	for uint(pos) < uint(len(p)) {
		at, c := pos, p[pos]
		// The cases are a short string (10xxxxxx), a 7-bit integer and a 13-bit integer. Each ends with a length byte.
		switch {
		case c&0xC0 == 0x80:
			pos += int(c) - 0x80 + 2
			if c == first && p[pos-2] == last && string(p[at+1:pos-1]) == string(w.Str) {
				return at
			}
		case c < 0x80:
			pos += 2
			if c == first {
				return at
			}
		case c < 0xE0:
			pos += 3
			if int(c)<<8|int(p[at+1]) == int13 {
				return at
			}
		default:
			str, num, isInt, next := decodeAt(p, at)
			pos = next
			if w.equals(str, num, isInt) {
				return at
			}
		}

		if step == 1 {
			continue
		}

		// Skip the second element of the pair. The common cases of elementSkip are written out.
		switch c := p[pos]; {
		case c&0xC0 == 0x80:
			pos += int(c) - 0x80 + 2
		case c < 0x80:
			pos += 2
		case c < 0xE0:
			pos += 3
		case c == 0xF4: // deadlines, among others
			pos += 10
		default:
			pos = elementSkip(p, pos)
		}
	}
	return -1
}

// ends returns two bytes with which a search can quickly reject elements: the first byte of w's listpack encoding and,
// for a short string, the last byte before the trailing length. Unless w is a short string or a 7-bit integer, first
// is 0xFF, which starts no element.
func (w *wanted) ends() (first, last byte) {
	switch n := len(w.Str); {
	case w.IsInt && uint64(w.Num) < 0x80:
		return byte(w.Num), 0
	case w.IsInt || n >= 64:
		return 0xFF, 0
	case n == 0:
		return 0x80, 0x80
	default:
		return 0x80 | byte(n), w.Str[n-1]
	}
}

// packSearch speeds up repeated searches in one listpack during a command. Each search starts at the last hit, because
// clients tend to name fields in the order in which they stored them. After several full scans, it builds a hash
// index. The searched elements must be distinct, so that these optimizations cannot change a result.
//
// The zero value is ready for use. The caller may append elements freely, but must call moved after any other change
// of size.
type packSearch struct {
	at      int // position of the last hit, or 0
	scanned int // bytes scanned since the last call of moved
	index   *packIndex
}

const (
	indexAfterScans = 5  // building an index costs about as much as this many scans
	indexEntriesMin = 16 // fewer entries are scanned as fast as an index is probed
	indexBytesMax   = 1 << 20
)

// find searches the whole listpack and returns the offset of the element equal to w, or -1. step is the number of
// elements per entry, of which only the first is compared.
func (s *packSearch) find(p []byte, step int, w wanted) int {
	if s.scanned > indexAfterScans*len(p) && s.index == nil && packLen(p) >= step*indexEntriesMin {
		s.index = new(packIndex)
	}
	if s.index != nil && len(p) <= indexBytesMax {
		return s.index.find(p, step, w)
	}

	from := max(s.at, packHead)
	pos := packFind(p, from, step, w)
	if pos >= 0 {
		s.at, s.scanned = pos, s.scanned+pos-from
		return pos
	}
	s.scanned += len(p)
	if from > packHead {
		if pos = packFind(p[:from], packHead, step, w); pos >= 0 {
			s.at = pos
		}
	}
	return pos
}

// moved discards the cached search state after an edit has shifted the elements from offset pos onwards. pos must be
// the start of an entry or the end of the listpack.
func (s *packSearch) moved(pos int) { *s = packSearch{at: pos} }

// packIndex is an open-addressing hash index over the entries of a listpack. Its hash needs no secret seed: if all
// entries collide, a search compares each entry once, as a scan does.
type packIndex struct {
	slots []uint32 // position<<8 | the low byte of the hash; 0: free
	end   int      // entries before this position are in slots
}

func hashElement(str []byte, num int64, isInt bool) uint32 {
	if isInt {
		return uint32(mulFold(uint64(num)^hashWord0, hashWord1) >> 32)
	}
	return hashField(new([4]uint64), str)
}

func (x *packIndex) find(p []byte, step int, w wanted) int {
	if x.end < len(p) {
		x.extend(p, step)
	}
	hash := hashElement(w.Str, w.Num, w.IsInt)
	mask := uint32(len(x.slots) - 1)
	for i := hash >> 8 & mask; x.slots[i] != 0; i = (i + 1) & mask {
		if slot := x.slots[i]; byte(slot) == byte(hash) {
			if str, num, isInt, _ := decodeAt(p, int(slot>>8)); w.equals(str, num, isInt) {
				return int(slot >> 8)
			}
		}
	}
	return -1
}

// extend indexes the entries that were appended to the listpack since the last call. It grows the table to keep the
// load factor at or below one half.
func (x *packIndex) extend(p []byte, step int) {
	// step is 1 or 2 elements per entry, so the shift divides by step. A new table is filled from the first entry.
	if n := packLen(p) >> (step - 1); 2*n > len(x.slots) {
		x.slots = make([]uint32, max(256, 4<<bits.Len(uint(n-1))))
		x.end = packHead
	}

	mask := uint32(len(x.slots) - 1)
	for x.end < len(p) {
		str, num, isInt, next := decodeAt(p, x.end)
		hash := hashElement(str, num, isInt)
		// A slot holds the entry's offset above the low byte of its hash. The other hash bits select the slot.
		i := hash >> 8 & mask
		for x.slots[i] != 0 {
			i = (i + 1) & mask
		}
		x.slots[i] = uint32(x.end)<<8 | hash&0xFF
		x.end = next
		if step == 2 {
			x.end = elementSkip(p, next)
		}
	}
}
