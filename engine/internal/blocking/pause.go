package blocking

import (
	"bytes"
	"iter"
)

// Pause lets the node do other work during a pass over the keys of blocked calls, because one call can have millions of
// keys. The Index may be read meanwhile, but not changed. A nil Pause never pauses.
type Pause func()

// keysPerPause is the number of keys between two pauses. Processing that many keys takes about a millisecond.
const keysPerPause = 1024

// Before pauses if i is a positive multiple of keysPerPause. A loop over keys calls Before with the index of the key
// that it is about to process, so a short loop never pauses.
func (p Pause) Before(i int) {
	if i > 0 && i%keysPerPause == 0 && p != nil {
		p()
	}
}

// Over returns an iterator over keys that calls p after every keysPerPause keys.
func (p Pause) Over(keys [][]byte) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for i, key := range keys {
			p.Before(i)
			if !yield(key) {
				return
			}
		}
	}
}

// Distinct returns copies of the keys without duplicates, in their original order.
func Distinct(keys [][]byte, p Pause) [][]byte {
	// The list gets its full capacity now, because append could not pause while it copies a long list.
	seen := map[string]bool{}
	list := make([][]byte, 0, len(keys))
	for key := range p.Over(keys) {
		if !seen[string(key)] {
			seen[string(key)] = true
			list = append(list, bytes.Clone(key))
		}
	}
	return list
}
