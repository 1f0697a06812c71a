package words

import (
	"hash/maphash"

	"github.com/laurocaetano/foxtail/engine/search/internal/pace"
)

// seed keeps clients from choosing texts that collide. No result depends on the order of hashes.
var seed = maphash.MakeSeed()

// lookup finds the number of a word faster than the tree does. It is a hash table with linear probing. Unlike a map, it
// shrinks when words go.
type lookup struct {
	slots []uint64 // the hash in the upper half, and the number plus 1; 0: empty
	count int
}

func hashOf(text string) uint32 { return uint32(maphash.String(seed, text)) }

func (l *lookup) home(hash uint32) int { return int(uint64(hash) * uint64(len(l.slots)) >> 32) }

func (l *lookup) after(i int) int {
	if i+1 == len(l.slots) {
		return 0
	}
	return i + 1
}

// find returns the number of a word of x.
func (l *lookup) find(x *Index, text string, hash uint32) (number uint32, ok bool) {
	if l.count == 0 {
		return 0, false
	}
	for i := l.home(hash); l.slots[i] != 0; i = l.after(i) {
		if slot := l.slots[i]; uint32(slot>>32) == hash && x.words.Get(uint32(slot)-1).text == text {
			return uint32(slot) - 1, true
		}
	}
	return 0, false
}

func (l *lookup) add(hash, number uint32, work *pace.Meter) {
	l.count++
	if 4*l.count > 3*len(l.slots) {
		l.resize(work)
	}
	l.insert(uint64(hash)<<32 | uint64(number+1))
}

func (l *lookup) insert(slot uint64) {
	i := l.home(uint32(slot >> 32))
	for l.slots[i] != 0 {
		i = l.after(i)
	}
	l.slots[i] = slot
}

// remove deletes a word that the table has, and closes the gap in the run of slots behind it.
func (l *lookup) remove(hash, number uint32, work *pace.Meter) {
	// A slot holds hash<<32 | (number+1), or 0 if it is empty.
	gap := l.home(hash)
	for uint32(l.slots[gap]) != number+1 {
		gap = l.after(gap)
	}

	// This is backward-shift deletion: an entry moves into the gap if the gap lies on its probe path.
	distance := func(from, to int) int { return (to - from + len(l.slots)) % len(l.slots) }
	for i := l.after(gap); l.slots[i] != 0; i = l.after(i) {
		if distance(l.home(uint32(l.slots[i]>>32)), i) >= distance(gap, i) {
			l.slots[gap], gap = l.slots[i], i
		}
	}

	l.slots[gap] = 0
	l.count--
	if 3*l.count+8 < len(l.slots) {
		l.resize(work)
	}
}

func (l *lookup) resize(work *pace.Meter) {
	old := l.slots
	l.slots = make([]uint64, 2*l.count+2)
	for i, slot := range old {
		if slot != 0 {
			l.insert(slot)
		}
		if i%256 == 255 {
			work.Spend(16)
		}
	}
}
