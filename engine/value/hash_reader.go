package value

import "strconv"

// FieldReader reads several fields of one Hash, which must not change in the meantime. Each search starts after the
// last field found, so reading fields in their stored order needs no scan. Reset the FieldReader to its zero value
// before using it with another hash.
type FieldReader struct {
	next   int // listpack offset after the last entry found
	digits [20]byte
}

// Get returns the value of a field. It is valid until the next call.
func (r *FieldReader) Get(h *Hash, field []byte) (text []byte, found bool) {
	if h.table != nil || h.inlined != nil || h.hidesSome() {
		v, found := h.Get(field)
		return r.text(&v), found
	}

	// The entry after the previous hit is tried first. The search then continues to the end, and wraps around.
	p, pos := h.pack, max(r.next, packHead)
	if name, ok := shortAt(p, pos); !ok || string(name) != string(field) {
		from, w := pos, want(field)
		if pos = packFind(p, from, 2, w); pos < 0 {
			pos = packFind(p[:from], packHead, 2, w)
		}
		if pos < 0 {
			return nil, false
		}
	}

	pos = elementSkip(p, pos)
	r.next = elementSkip(p, pos)
	if text, ok := shortAt(p, pos); ok {
		return text, true
	}
	v, _ := elementAt(p, pos)
	return r.text(&v), true
}

func (r *FieldReader) text(v *Element) []byte {
	if v.IsInt {
		return strconv.AppendInt(r.digits[:0], v.Num, 10)
	}
	return v.Str
}

// shortAt returns the listpack element at offset pos if it is a string of at most 63 bytes. ok is false for any other
// element and at the end of p.
func shortAt(p []byte, pos int) (s []byte, ok bool) {
	if pos >= len(p) || p[pos]&0xC0 != 0x80 {
		return nil, false
	}
	end := pos + 1 + int(p[pos]&0x3F)
	return p[pos+1 : end : end], true
}
