package value

// packFind returns the position of the first element that is w, looking at every step-th one from pos on; -1 if there
// is none. step is 1 or 2.
//
// Short strings and small integers are compared as they are encoded. The first byte holds the length of a string, and
// names of one length mostly differ in their last byte, so these two bytes reject nearly all other elements.
func packFind(p []byte, pos, step int, w wanted) int {
	const none = 0xFF // starts no element
	first, last, int13 := byte(none), byte(0x80), -1
	switch n := len(w.Str); {
	case w.IsInt && w.Num >= -4096 && w.Num <= 4095:
		if int13 = 0xC000 | int(w.Num)&0x1FFF; uint64(w.Num) < 0x80 {
			first = byte(w.Num)
		}
	case !w.IsInt && n < 64:
		if first = 0x80 | byte(n); n > 0 {
			last = w.Str[n-1]
		}
	}
	for uint(pos) < uint(len(p)) {
		at, c := pos, p[pos]
		switch {
		case c&0xC0 == 0x80:
			pos += int(c) - 0x80 + 2
			if c == first && p[pos-2] == last && string(p[at+1:pos-1]) == string(w.Str) {
				return at
			}
		case c < 0x80:
			if pos += 2; c == first {
				return at
			}
		case c < 0xE0:
			if pos += 3; int(c)<<8|int(p[at+1]) == int13 {
				return at
			}
		default:
			var e Element
			if e, pos = elementAt(p, at); w.is(e) {
				return at
			}
		}
		if step == 1 {
			continue
		}
		switch c := p[pos]; {
		case c&0xC0 == 0x80:
			pos += int(c) - 0x80 + 2
		case c < 0x80:
			pos += 2
		case c < 0xE0:
			pos += 3
		default:
			pos = elementSkip(p, pos)
		}
	}
	return -1
}
