package value

import (
	"math"
	"slices"
)

// This file searches lists. A list may be long, so the searches report their progress to the caller, measured in
// elements.

// compareBytes is the number of compared bytes that count as one step of metered work.
const compareBytes = 256

// Search compares at most limit elements with s, from the head or from the tail, until f returns false. It calls f for
// each element that equals s and after each block, with the number of elements that it has compared so far.
func (l *List) Search(s []byte, backward bool, limit int, f func(compared int, isEqual bool) bool) {
	w := want(s)
	blocks := l.blocks()
	compared := 0
	for i := 0; i < len(blocks) && compared < limit; i++ {
		b := blocks[i]
		pos := b.head
		if backward {
			b = blocks[len(blocks)-1-i]
			pos = len(b.buf)
		}
		for end := min(compared+b.n, limit); compared < end; {
			n, isEqual := b.passEqual(&pos, w, backward, end-compared)
			compared += n
			if !f(compared, isEqual) {
				return
			}
		}
	}
}

// passEqual advances *pos through the block until it has passed an element equal to w, or has passed limit elements.
// It returns the number of elements passed and whether the last one matched. REQUIRES: at least limit elements remain
// in that direction.
func (b *listBlock) passEqual(pos *int, w wanted, backward bool, limit int) (n int, isEqual bool) {
	if b.shared != nil {
		return 1, b.find(b.head, w) >= 0
	}

	first, last := w.ends()
	p, next := b.buf, *pos
	for n < limit {
		at := next
		n++
		if backward {
			at = elementBefore(p, next)
			next = at
		}

		// As in packFind, the length byte and the last byte reject most short strings without decoding them.
		if c := p[at]; c&0xC0 == 0x80 && (c != first || p[at+int(c)-0x80] != last) {
			if !backward {
				next += int(c) - 0x80 + 2
			}
			continue
		}

		str, num, isInt, after := decodeAt(p, at)
		if !backward {
			next = after
		}
		if w.equals(str, num, isInt) {
			*pos = next
			return n, true
		}
	}
	return n, false
}

// First returns the position of the first element that equals s. After each block without a match, it reports the work
// done to the callback did.
func (l *List) First(s []byte, did func(steps int)) (ListPosition, bool) {
	w := want(s)
	for i, b := range l.blocks() {
		if pos := b.find(b.head, w); pos >= 0 {
			return ListPosition{i, pos}, true
		}
		did(b.steps())
	}
	return ListPosition{}, false
}

func (b *listBlock) steps() int { return 1 + b.n/4 + b.size()/compareBytes }

// RemoveEqual removes up to |count| elements that equal s, in linear time, and returns the number removed. A negative
// count starts at the tail, and 0 removes all matches. The callback did receives the work done after each block, and
// may read only the list's size.
func (l *List) RemoveEqual(s []byte, count int64, did func(steps int)) (removed int) {
	w, most := want(s), l.count
	// MinInt64 cannot be negated, and exceeds the length of any list anyway.
	if count != 0 && count != math.MinInt64 {
		most = int(min(max(count, -count), int64(most)))
	}
	for at, n := 0, len(l.blocks()); at < n && removed < most; at++ {
		i := at
		if count < 0 {
			i = n - 1 - at
		}
		steps := l.blocks()[i].steps()
		removed += l.removeFromBlock(i, w, most-removed, count < 0)
		did(steps)
	}

	l.dropEmptyBlocks()
	l.joinSmallBlocks()
	// Release the unused capacity of the inner blocks. Only a block that fit has copied counts as work.
	for i := 1; i < len(l.blocks())-1; i++ {
		b := l.blocks()[i]
		l.fit(i, 0)
		if l.blocks()[i] != b {
			did(b.steps())
		}
	}
	l.Shrink()
	return removed
}

// removeFromBlock removes elements equal to w from block i and returns their number, which the parameter most limits.
// If last is set, it removes the last matches instead of the first. A block that becomes empty stays in the list.
func (l *List) removeFromBlock(i int, w wanted, most int, last bool) int {
	b, equal := l.blocks()[i], 0
	for pos := b.find(b.head, w); pos >= 0; pos = b.find(elementSkip(b.buf, pos), w) {
		equal++
		if equal == most && !last {
			break
		}
	}
	if equal == 0 {
		return 0
	}

	if b.shared != nil {
		l.removed(b.size(), 1)
		l.blocks()[i] = new(listBlock)
		return 1
	}

	n := min(equal, most)
	b = l.mutable(i)
	// The block is compacted in place, with to as the write offset and from as the read offset. Of the matches counted
	// above, the last n are left out.
	to, from := b.head, b.head
	for seen, pos := 0, b.head; seen < equal; seen++ {
		found := packFind(b.buf, pos, 1, w)
		pos = elementSkip(b.buf, found)
		if seen >= equal-n {
			to, from = to+copy(b.buf[to:], b.buf[from:found]), pos
		}
	}
	to += copy(b.buf[to:], b.buf[from:])

	l.removed(len(b.buf)-to, n)
	b.buf, b.n = b.buf[:to], b.n-n
	return n
}

func (l *List) dropEmptyBlocks() {
	left := slices.DeleteFunc(l.blocks(), func(b *listBlock) bool { return b.n == 0 })
	l.spine = l.spine[:l.first+len(left)]
}

// joinSmallBlocks joins small neighbours. Without it, removals in the middle could leave one block for each element.
func (l *List) joinSmallBlocks() {
	joined := new(listBlock) // takes the place of each block that has become a part of its neighbour
	for i := len(l.blocks()) - 1; i > 0; i-- {
		if a, b := l.blocks()[i-1], l.blocks()[i]; !l.limits.exceeds(2*(a.size()+b.size()), 2*(a.n+b.n)) {
			into := l.mutable(i - 1)
			into.buf, into.n = append(into.buf, b.buf[b.head:]...), into.n+b.n
			l.blocks()[i] = joined
		}
	}
	l.dropEmptyBlocks()
}
