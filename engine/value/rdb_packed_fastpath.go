package value

import (
	"encoding/binary"
	"math"
	"math/bits"
	"slices"

	"github.com/laurocaetano/foxtail/engine/fpconv"
	"github.com/laurocaetano/foxtail/engine/internal/intset"
)

// The listpack elements in a payload are usually canonical ("plain"): they are encoded exactly as commands would store
// them. Such elements are validated in one pass and copied unchanged. All other input, valid or not, goes to the
// functions that build a value element by element. Both paths produce the same value, and report the same steps and
// bytes to the meter at the same points.

const (
	// adoptedBytesMax is the size limit for copying a listpack or intset directly from a payload. It bounds the work
	// done before the next report to the meter.
	adoptedBytesMax = 64 << 10
	intTextMax      = len("-9223372036854775808")
)

// plainEnd validates the listpack element at pos for direct copying, and returns its end offset. It returns 0 unless
// the element is encoded exactly as appendElement would encode it and is short enough to cost one metered step.
func plainEnd(p []byte, pos int) int {
	switch c := p[pos]; {
	case c&0xC0 == 0x80:
		// A short string is the byte 0x80 + length, the text, and a byte with the size of both.
		end := pos + int(c) - 0x80 + 2
		if end > len(p) || p[end-1] != c-0x80+1 {
			return 0
		}
		// appendElement would store the text of an integer as an integer. Digits and "-" are not above '9'.
		if p[pos+1] <= '9' {
			if _, isInt := ParseInt(p[pos+1 : end-1]); isInt {
				return 0
			}
		}
		return end
	case c < 0x80:
		// A 7-bit integer is one byte, followed by its size.
		if pos+2 > len(p) || p[pos+1] != 1 {
			return 0
		}
		return pos + 2
	}

	size := elementSizeAt(p[pos:])
	if size < 0 {
		return 0
	}

	e, end := elementAt(p, pos)
	if e.IsInt && size == intElementSize(e.Num) {
		return end
	}
	// A string below 64 bytes must use the short form. 0xE0 begins a 12-bit length below 256.
	isMediumString := !e.IsInt && len(e.Str) >= 64 && len(e.Str) < checksumBytesPerStep
	if isMediumString && p[pos] == 0xE0 {
		return end
	}
	return 0
}

// isPackedKind reports whether an RDB type consists of a single listpack or intset, which Workspace.adopt may be able
// to copy directly.
func isPackedKind(kind byte) bool {
	return kind == rdbSetIntset || kind == rdbSetListpack || kind == rdbHashListpack || kind == rdbZsetListpack
}

// adopt tries to turn the listpack or intset p from a payload into a stored value by copying it unchanged. It returns
// the value and the element count. A count of 0 means that the caller must build the value element by element.
func (w *Workspace) adopt(kind byte, p []byte) (v Stored, elements int) {
	if len(p) > adoptedBytesMax {
		return v, 0
	}

	limits := &w.Config.Limits
	if kind == rdbSetIntset {
		if !isPlainIntset(p, limits.SetMaxIntsetEntries) {
			return v, 0
		}
		v = Stored{Type: TypeSet, Encoding: setInts, Len: intset.Len(p), Blob: w.Copy(p)}
		w.Keep(v.Blob)
		return v, v.Len
	}

	body, n, ok := listpackBody(p)
	switch {
	case !ok || n == 0:
		return v, 0
	case kind == rdbHashListpack:
		v = Stored{Type: TypeHash, Len: n / 2}
		ok = v.Len <= limits.HashMaxListpackEntries && w.arePlain(body, n, 2, limits.HashMaxListpackValue)
	case kind == rdbZsetListpack:
		v = Stored{Type: TypeZset, Len: n / 2}
		ok = v.Len <= limits.ZsetMaxListpackEntries && w.arePlain(body, n, 2, limits.ZsetMaxListpackValue) &&
			arePlainScores(body)
	default:
		v = Stored{Type: TypeSet, Encoding: setPack, Len: n}
		if ok = n <= limits.SetMaxListpackEntries && w.arePlain(body, n, 1, limits.SetMaxListpackValue); ok {
			first, _ := elementAt(body, 0)
			ok = !first.IsInt // a set that begins with integers begins as an intset, which sorts them
		}
	}
	if !ok {
		return v, 0
	}

	v.Blob = append(packNew(w.Copy(nil)), body...)
	packSetLen(v.Blob, n)
	w.Keep(v.Blob)
	return v, n
}

func isPlainIntset(p []byte, entriesMax int) bool {
	if !intset.Check(p) || intset.Len(p) == 0 || intset.Len(p) > entriesMax {
		return false
	}
	return intset.Width(p) == max(intset.WidthOf(intset.At(p, 0)), intset.WidthOf(intset.At(p, intset.Len(p)-1)))
}

// arePlain reports whether p holds exactly n canonically encoded elements of at most textMax bytes each, without
// duplicate keys. The key is the first element of each entry, and step is the number of elements per entry. Keys are
// compared only by hash, so valid input may be refused.
func (w *Workspace) arePlain(p []byte, n, step, textMax int) bool {
	if n%step != 0 || n > len(p) || textMax < intTextMax {
		return false
	}

	var few [256]uint32
	hashes := few[:]
	if 2*n/step > len(few) {
		hashes = make([]uint32, 2<<bits.Len(uint(n/step-1)))
	}

	pos, mask := 0, uint32(len(hashes)-1)
	for i := range n {
		if pos == len(p) {
			return false
		}
		end := plainEnd(p, pos)
		if end == 0 {
			return false
		}
		if end-pos > textMax {
			if e, _ := elementAt(p, pos); len(e.Str) > textMax {
				return false
			}
		}

		if i&(step-1) == 0 {
			// The top bit is set because 0 marks an empty slot.
			hash := hashField(&w.Config.Seed, p[pos:end]) | 1<<31
			slot := hash & mask
			for ; hashes[slot] != 0; slot = (slot + 1) & mask {
				if hashes[slot] == hash {
					return false
				}
			}
			hashes[slot] = hash
		}
		pos = end
	}
	return pos == len(p)
}

// arePlainScores reports whether the validated member and score pairs in p are in sorted set order, with each score
// formatted as appendPair would format it.
func arePlainScores(p []byte) bool {
	last, lastPos := 0.0, 0
	for pos := 0; pos < len(p); {
		e, next := elementAt(p, elementSkip(p, pos))
		score, ok := plainScore(e)
		if !ok {
			return false
		}

		if pos > 0 {
			isOutOfOrder := score < last || score == last && !isTextBefore(p, lastPos, pos)
			if isOutOfOrder {
				return false
			}
		}
		last, lastPos, pos = score, pos, next
	}
	return true
}

func isTextBefore(p []byte, first, second int) bool {
	var digits [2][intTextMax]byte
	a, _ := elementAt(p, first)
	b, _ := elementAt(p, second)
	return string(a.Append(digits[0][:0])) < string(b.Append(digits[1][:0]))
}

// plainScore parses the score in a canonically encoded listpack element. ok reports whether appendPair would encode
// this score identically.
func plainScore(e Element) (score float64, ok bool) {
	if e.IsInt {
		return float64(e.Num), e.Num >= -1<<53 && e.Num <= 1<<53
	}
	// Up to 15 digits survive the conversion to a double, so they are the shortest form unless zeros pad them.
	if score, ok = fpconv.ParseShort(e.Str); ok && len(e.Str) <= 16 && math.Abs(score) >= 1e-4 {
		digits := e.Str
		if score < 0 {
			digits = digits[1:]
		}
		return score, digits[len(digits)-1] > '0' && (digits[0] != '0' || digits[1] == '.')
	}
	var text [32]byte
	score, ok = ParseFloat(e.Str)
	return score, ok && string(appendScore(text[:0], score)) == string(e.Str)
}

// listpackBody returns the elements of a Redis listpack, unchecked, and the number that its header states.
func listpackBody(p []byte) (body []byte, told int, ok bool) {
	if len(p) < rdbPackOverhead || uint64(binary.LittleEndian.Uint32(p)) != uint64(len(p)) ||
		p[len(p)-1] != rdbPackEnd {
		return nil, 0, false
	}
	return p[rdbPackHead : len(p)-1], int(binary.LittleEndian.Uint16(p[4:])), true
}

// listNode appends the elements of the listpack p to l. It copies elements in bulk where possible, and passes the
// remaining elements to add.
func (d *rdbReader) listNode(p []byte, l *List, add func(Element) bool) bool {
	body, told, ok := listpackBody(p)
	n := 0
	for ok && len(body) > 0 {
		size, pushed := l.pushPlain(body, rdbStepsAtOnce-1-d.steps) // stops before the next report to the meter
		d.steps += pushed
		if pushed == 0 {
			if size, _ = d.meter.packedSizeAt(body); size < 0 {
				return false
			}
			e, _ := elementAt(body, 0)
			ok, pushed = d.did(1+len(e.Str)/checksumBytesPerStep) && add(e), 1
		}
		body, n = body[size:], n+pushed
	}
	return ok && (n == told || told == rdbPackUncounted)
}

// pushPlain copies canonically encoded elements from the start of p into the list's last block while they fit, and
// returns their total size and number. The parameter most limits the number. REQUIRES: the list has a block, and holds
// no element by reference.
func (l *List) pushPlain(p []byte, most int) (size, n int) {
	b := l.mutable(len(l.blocks()) - 1)
	p = p[:min(len(p), max(l.limits.bytes-packOverhead-b.size(), 0))]
	for most = min(most, l.limits.count-b.n); n < most && size < len(p); n++ {
		end := plainEnd(p, size)
		if end == 0 {
			break
		}
		size = end
	}
	if n > 0 {
		l.Grow(size, n)
		b.buf, b.n = append(slices.Grow(b.buf, len(p)), p[:size]...), b.n+n
		l.bytes, l.count = l.bytes+size, l.count+n
	}
	return size, n
}
