package jsondoc

import "slices"

// pieceBytes is the size of the pieces in which the text of a large document is written and read.
const pieceBytes = 64 << 10

// AppendTextPieces is AppendText for a text that must not be in memory at once. Whenever buf is long, it calls flush,
// which takes all of buf and returns the next buffer. It returns the last piece. If flush is nil, there is only one.
func (v Value) AppendTextPieces(buf []byte, flush func([]byte) []byte) []byte {
	p := Printer{Text: buf, flush: flush}
	p.value(v)
	return p.Text
}

// AppendStoredPieces is AppendTextPieces for a snapshot. Its text keeps float arrays, in a form that is not JSON.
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

// inPieces prints a long string or a large object, and reports whether v is one.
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

// slotsAtOnce is how many members may always be put in order at once. Only tests change it.
var slotsAtOnce = 64 << 10

// membersInPasses is members with memory for about a sixteenth of the members. Each pass through the leaves finds the
// members of one range of serial numbers.
func (t *tree) membersInPasses(yield func([]byte, Value) bool) {
	var counts [4096]int // of members, by range
	width := t.serial/len(counts) + 1
	t.root.eachSlot(func(s slot) { counts[s.serial/width]++ })
	slots := make([]slot, 0, max(slotsAtOnce, t.root.count/16))
	for from, to := 0, 0; from < len(counts); from = to {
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
