package vectors

import "math/bits"

// Bitmap is a set of slots. The zero value is empty, and it grows as needed. Where a search takes a *Bitmap, nil
// stands for all slots.
type Bitmap struct {
	// Words has slot i at bit i%64 of word i/64. Slots beyond its end are not in the set.
	Words []uint64
}

// NewBitmap returns an empty set with room for the given number of slots.
func NewBitmap(slots int) *Bitmap { return &Bitmap{make([]uint64, (slots+63)/64)} }

// Set adds a slot.
func (b *Bitmap) Set(slot uint32) {
	if missing := int(slot/64) + 1 - len(b.Words); missing > 0 {
		b.Words = append(b.Words, make([]uint64, missing)...)
	}
	b.Words[slot/64] |= 1 << (slot % 64)
}

// Clear removes a slot.
func (b *Bitmap) Clear(slot uint32) {
	if int(slot/64) < len(b.Words) {
		b.Words[slot/64] &^= 1 << (slot % 64)
	}
}

// Has reports whether slot is in the set.
func (b *Bitmap) Has(slot uint32) bool { return b.Word(int(slot/64))>>(slot%64)&1 != 0 }

// Word returns Words[i], or 0 beyond the end.
func (b *Bitmap) Word(i int) uint64 {
	if i < len(b.Words) {
		return b.Words[i]
	}
	return 0
}

// Count returns the number of slots in the set.
func (b *Bitmap) Count() (n int) {
	for _, word := range b.Words {
		n += bits.OnesCount64(word)
	}
	return n
}

// All yields the slots in their order.
func (b *Bitmap) All(yield func(uint32) bool) {
	for i, word := range b.Words {
		for ; word != 0; word &= word - 1 {
			if !yield(uint32(64*i + bits.TrailingZeros64(word))) {
				return
			}
		}
	}
}
