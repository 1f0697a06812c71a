package radix

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"
)

// TextOrder sorts items by a number, and breaks ties by a text. Texts are radix-sorted eight bytes at a time.
type TextOrder struct {
	// Text returns the text of an item. nil sorts before the empty text.
	Text func(at int) []byte
	// Descending reverses the order of numbers and texts. Items that are equal in both stay in the order of At.
	Descending bool
	// CountSteps receives the number of keys that were handled since its last call.
	CountSteps func(int)
}

const (
	prefixMax    = 64  // Texts with a common prefix of prefixMax bytes fall back to a comparison sort.
	compareBytes = 256 // Comparing compareBytes bytes counts as one step of work.
)

// Sort orders keys by Key.Bits, and then by their items' texts. It overwrites Key.Bits. spare is scratch memory, and
// must be at least as long as keys.
func (o *TextOrder) Sort(keys, spare []Key) { o.sort(keys, spare, 0) }

// sort orders keys by Key.Bits, and breaks ties by the items' texts, starting at the byte offset.
func (o *TextOrder) sort(keys, spare []Key, offset int) {
	// Inverted bits make the ascending sort produce a descending order.
	for i := 0; i < len(keys) && o.Descending; i++ {
		keys[i].Bits = ^keys[i].Bits
		if i%chunk == chunk-1 {
			o.CountSteps(chunk)
		}
	}

	if len(keys) > insertionMax {
		distribute(keys, spare, o.CountSteps)
	} else {
		insert(keys)
	}

	// Find each group keys[first:i] with equal bits. The extra round with i == len(keys) ends the last group.
	first := 0
	for i := 1; i <= len(keys); i++ {
		if i%chunk == 0 {
			o.CountSteps(chunk)
		}
		if i < len(keys) && keys[i].Bits == keys[first].Bits {
			continue
		}
		if i-first > 1 {
			o.sortTexts(keys[first:i], spare, offset)
		}
		first = i
	}
}

// sortTexts orders keys by their items' texts. The texts, padded with zeros, must be equal in their first offset
// bytes.
func (o *TextOrder) sortTexts(keys, spare []Key, offset int) {
	if len(keys) > 2 && offset < prefixMax && o.loadBits(keys, offset) {
		o.sort(keys, spare, offset+8)
		return
	}
	slices.SortFunc(keys, func(a, b Key) int {
		x, y := o.Text(a.At), o.Text(b.At)
		o.CountSteps(1 + min(len(x), len(y))/compareBytes)
		if o.Descending {
			x, y = y, x
		}
		switch {
		case x == nil && y != nil:
			return -1
		case x != nil && y == nil:
			return 1
		}
		return cmp.Or(bytes.Compare(x, y), a.At-b.At)
	})
}

// loadBits sets each Key.Bits to the eight bytes at offset in the item's text, padded with zeros. It reports whether
// any text is longer than offset.
func (o *TextOrder) loadBits(keys []Key, offset int) (more bool) {
	for part := range slices.Chunk(keys, chunk) {
		for i := range part {
			text, word := o.Text(part[i].At), uint64(0)
			if len(text) >= offset+8 {
				word = binary.BigEndian.Uint64(text[offset:])
			} else {
				for j := offset; j < len(text); j++ {
					word |= uint64(text[j]) << ((56 - 8*(j-offset)) & 63)
				}
			}
			part[i].Bits = word
			more = more || len(text) > offset
		}
		o.CountSteps(len(part))
	}
	return more
}
