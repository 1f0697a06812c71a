package vectors

import (
	"iter"
	"math/bits"
)

const (
	setPageWords = 32
	setPageSlots = 64 * setPageWords
)

type setPage struct {
	count int
	words [setPageWords]uint64
}

var emptySetPage setPage // never changed

// slotSet is a set of slots that is cloned in constant time. The zero value is empty.
type slotSet struct {
	pages paged[setPage]
	count int
}

func (s *slotSet) clone() slotSet { return slotSet{s.pages.clone(), s.count} }

// page returns the page with a slot, for reading.
func (s *slotSet) page(slot uint32) *setPage {
	if p := s.pages.find(slot / setPageSlots); p != nil {
		return p
	}
	return &emptySetPage
}

// word returns the 64-bit bitmap word that contains the bit for slot.
func (s *slotSet) word(slot uint32) uint64 { return s.page(slot).words[slot/64%setPageWords] }

func (s *slotSet) has(slot uint32) bool { return s.word(slot)>>(slot%64)&1 != 0 }

func (s *slotSet) hasAll(slots []uint32) bool {
	for _, slot := range slots {
		if !s.has(slot) {
			return false
		}
	}
	return true
}

func (s *slotSet) add(slot uint32) { s.setWord(slot, s.word(slot)|1<<(slot%64)) }

func (s *slotSet) remove(slot uint32) { s.setWord(slot, s.word(slot)&^(1<<(slot%64))) }

func (s *slotSet) setWord(slot uint32, word uint64) {
	old := s.word(slot)
	if word == old {
		return
	}
	p, more := &s.pages.change(slot/setPageSlots, 1)[0], bits.OnesCount64(word)-bits.OnesCount64(old)
	p.words[slot/64%setPageWords] = word
	p.count += more
	s.count += more
}

// firstAbsent returns the lowest slot that is not in s. The search starts at the given slot; all lower slots must be
// in s.
func (s *slotSet) firstAbsent(from uint32) uint32 {
	for slot := from &^ 63; ; slot += 64 {
		for s.page(slot).count == setPageSlots {
			slot = slot&^(setPageSlots-1) + setPageSlots
		}
		if absent := ^s.word(slot); absent != 0 {
			return slot + uint32(bits.TrailingZeros64(absent))
		}
	}
}

// without returns the slots of s that part does not have, in their order. part is a subset of s.
func (s *slotSet) without(part *slotSet) iter.Seq[uint32] {
	return func(yield func(uint32) bool) {
		for first, left := uint32(0), s.count-part.count; left > 0; first += setPageSlots {
			all, some := s.page(first), part.page(first)
			if all.count == some.count {
				continue
			}
			for i := range all.words {
				for w := all.words[i] &^ some.words[i]; w != 0; w &= w - 1 {
					left--
					if !yield(first + uint32(64*i+bits.TrailingZeros64(w))) {
						return
					}
				}
			}
		}
	}
}

// slotsIn yields the slots of a set in ascending order, from the given slot through the bitmap word that contains
// end-1. word returns the set's bitmap word for a slot, as slotSet.word does.
func slotsIn(from, end uint32, word func(slot uint32) uint64) iter.Seq[uint32] {
	return func(yield func(uint32) bool) {
		for at := from; at < end; at = at&^63 + 64 {
			for w := word(at) >> (at % 64); w != 0; w &= w - 1 {
				if !yield(at + uint32(bits.TrailingZeros64(w))) {
					return
				}
			}
		}
	}
}
