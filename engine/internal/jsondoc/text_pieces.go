package jsondoc

import "slices"

// pieceBytes is the size of the pieces in which the text of a large document is written and read.
const pieceBytes = 64 << 10

// AppendTextPieces writes v as compact JSON without holding the whole text in memory. Whenever the buffer reaches
// pieceBytes, it calls flush, which consumes the buffer and returns the next one. The result is the unflushed
// remainder, or the whole text if flush is nil.
func (v Value) AppendTextPieces(buf []byte, flush func([]byte) []byte) []byte {
	p := Printer{Text: buf, flush: flush}
	p.value(v)
	return p.Text
}

// AppendStoredPieces writes v for a snapshot, using flush as AppendTextPieces does. Float arrays keep their binary
// values, in a syntax that is not JSON.
func (v Value) AppendStoredPieces(buf []byte, flush func([]byte) []byte) []byte {
	p := Printer{Text: buf, flush: flush, isStored: true}
	p.value(v)
	return p.Text
}

func (p *Printer) flushIfFull() {
	if p.flush != nil && len(p.Text) >= pieceBytes {
		p.Text = p.flush(p.Text)
	}
}

// inPieces prints v incrementally if it is a long string or a large object, and reports whether it did.
func (p *Printer) inPieces(v Value) bool {
	switch {
	case len(v.b) > pieceBytes && v.Kind() == String:
		p.Text = append(p.Text, '"')
		for part := range slices.Chunk(v.Str(), pieceBytes) {
			p.Text = appendEscaped(p.Text, part)
			p.flushIfFull()
		}
		p.Text = append(p.Text, '"')
	case v.t != nil && v.t.kind == Object && v.t.root.count > slotsAtOnce:
		p.Open('{')
		v.t.membersInPasses(p.child)
		p.Close('}')
	default:
		return false
	}
	return true
}

// slotsAtOnce is the number of object members up to which streaming output sorts all members in one pass. Only tests
// change it.
var slotsAtOnce = 64 << 10

// membersInPasses yields an object's members in insertion order, using memory for only about a sixteenth of them. Each
// pass over the leaves collects the members in one range of serial numbers.
func (t *tree) membersInPasses(yield func([]byte, Value) bool) {
	var counts [4096]int // of members, by range
	width := t.serial/len(counts) + 1
	t.root.eachSlot(func(s slot) { counts[s.serial/width]++ })

	slots := make([]slot, 0, max(slotsAtOnce, t.root.count/16))
	for from, to := 0, 0; from < len(counts); from = to {
		// A pass takes as many ranges as fit into slots, but at least one range that has members.
		for n := 0; to < len(counts) && (n == 0 || n+counts[to] <= cap(slots)); to++ {
			n += counts[to]
		}

		slots = slots[:0]
		t.root.eachSlot(func(s slot) {
			if s.serial >= from*width && s.serial < to*width {
				slots = append(slots, s)
			}
		})

		slices.SortFunc(slots, func(a, b slot) int { return a.serial - b.serial })
		for _, s := range slots {
			if e, _ := s.leaf.entryAt(s.at, true); !yield(e.name, e.value) {
				return
			}
		}
	}
}
