package keyspace

import (
	"math/bits"
	"slices"
)

// sortDeadlines sorts items by time and then by reference. It is an in-place radix sort (American flag sort), because a
// comparison sort takes a sixth of the time of loading keys with a TTL. Package radix sorts by only one key, and would
// need 32 MB more for each batch. REQUIRES: no time is negative.
func sortDeadlines(items []deadlineItem) {
	const radixMin = 48
	if len(items) < radixMin {
		slices.SortFunc(items, compareDeadlines)
		return
	}

	digit, differs := leadingDigit(items)
	if !differs {
		return
	}

	var next, ends [256]int // the next free place and the end of each digit's range
	for _, it := range items {
		ends[digit.of(it)]++
	}
	for d := 1; d < len(ends); d++ {
		next[d] = ends[d-1]
		ends[d] += ends[d-1]
	}

	start := 0
	for d, end := range &ends {
		for next[d] < end {
			here := next[d]
			home := &next[digit.of(items[here])]
			items[here], items[*home] = items[*home], items[here]
			*home++
		}
		sortDeadlines(items[start:end])
		start = end
	}
}

func compareDeadlines(a, b deadlineItem) int { return atMost(b, a) - atMost(a, b) }

// deadlineDigit selects eight bits of the time or of the reference of an item.
type deadlineDigit struct {
	isInRef bool
	shift   int
}

// leadingDigit returns the most significant digit in which the items differ. differs is false if all items are equal.
func leadingDigit(items []deadlineItem) (digit deadlineDigit, differs bool) {
	var inTimes, inRefs uint64
	for _, it := range items {
		inTimes |= uint64(it.ms ^ items[0].ms)
		inRefs |= uint64(it.ref ^ items[0].ref)
	}
	if inTimes != 0 {
		return deadlineDigit{shift: max(0, bits.Len64(inTimes)-8)}, true
	}
	return deadlineDigit{isInRef: true, shift: max(0, bits.Len64(inRefs)-8)}, inRefs != 0
}

func (d deadlineDigit) of(it deadlineItem) byte {
	if d.isInRef {
		return byte(it.ref >> d.shift)
	}
	return byte(it.ms >> d.shift)
}
