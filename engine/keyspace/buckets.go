package keyspace

import (
	"bytes"
	"math/bits"
	"slices"
	"sort"
)

// buckets divides all possible keys into ranges. Each has the handles of its keys that are in no leaf yet.
type buckets struct {
	all    []bucket // by low; the first one has all keys below the second
	prefix []byte   // all lows but the first begin with it
	words  []uint64 // of each low, the eight bytes after prefix: nearly all searches read nothing else
	bytes  int      // of the handles
}

// A bucket notes a handle when its key comes, and again when the key goes or moves. So it only grows at its end, a
// snapshot can share it, and no record is read to tell which keys are there: those noted an odd number of times.
type bucket struct {
	low     []byte
	handles []handle
	n       int32 // keys
	sorted  bool  // handles has each key once, in order
}

// bucketMax is the most handles of a bucket. A walk in order waits until one or two buckets have entered the leaves.
const bucketMax = 1024

// noBuckets returns one range without keys.
func noBuckets() buckets { return buckets{all: make([]bucket, 1), words: make([]uint64, 1)} }

// find returns the number of the bucket that key belongs to.
func (t *buckets) find(key []byte) int { return t.findAmong(key, 0, len(t.all)) }

// findAmong is find for a key that belongs to one of the n buckets from first on.
func (t *buckets) findAmong(key []byte, first, n int) int {
	if n == 1 {
		return first
	}
	if p := len(t.prefix); len(key) < p || string(key[:p]) != string(t.prefix) {
		if bytes.Compare(key, t.prefix) < 0 {
			return first
		}
		return first + n - 1
	}
	word, words, i := wordOf(key, len(t.prefix)), t.words, first
	for n > 1 {
		half := n / 2
		i += half & notAbove(words[i+half], word)
		n -= half
	}
	if words[i] != word {
		return i
	}
	return first + sort.Search(i-first, func(j int) bool { return bytes.Compare(t.all[first+j+1].low, key) > 0 })
}

// notAbove returns -1 if a <= b, else 0. It has no branch, which the processor would guess wrong every other time.
func notAbove(a, b uint64) int {
	_, borrow := bits.Sub64(b, a, 0)
	return int(borrow) - 1
}

// insert adds empty buckets after number i. REQUIRES: the lows ascend, and are inside its range.
func (t *buckets) insert(i int, lows ...[]byte) {
	for _, low := range lows {
		i++
		t.all = slices.Insert(t.all, i, bucket{low: low})
		t.words = slices.Insert(t.words, i, wordOf(low, len(t.prefix)))
	}
	low := t.all[1].low
	if prefix := low[:commonPrefix(low, t.all[len(t.all)-1].low)]; !bytes.Equal(prefix, t.prefix) {
		t.prefix = prefix
		for i, b := range t.all {
			t.words[i] = wordOf(b.low, len(prefix))
		}
	}
}

// join makes one of the empty bucket i and its empty neighbours, so that a walk in order comes to few of them.
func (t *buckets) join(i int) {
	if i+1 < len(t.all) && t.all[i+1].n == 0 {
		t.remove(i + 1)
	}
	if i > 0 && t.all[i-1].n == 0 {
		t.remove(i)
	}
}

// remove leaves the range of an empty bucket to the one before it.
func (t *buckets) remove(i int) {
	t.setHandles(&t.all[i], nil)
	t.all, t.words = slices.Delete(t.all, i, i+1), slices.Delete(t.words, i, i+1)
}

func (t *buckets) setHandles(b *bucket, handles []handle) {
	t.bytes += 4 * (cap(handles) - cap(b.handles))
	b.handles = handles
}

// note notes that a key has come (change is 1) or gone (-1).
func (t *buckets) note(b *bucket, h handle, change int32) {
	if len(b.handles) == cap(b.handles) {
		room := min(2*len(b.handles)+2, bucketMax)
		t.setHandles(b, append(make([]handle, 0, room), b.handles...))
	}
	b.handles = append(b.handles, h)
	b.n += change
	b.sorted = false
}

// appendKeys appends the handles of the keys that are there to dst, in the order in which they came.
func (b *bucket) appendKeys(dst []handle) []handle {
	if int(b.n) == len(b.handles) {
		return append(dst, b.handles...)
	}
	const size = 4 * bucketMax
	var (
		table  [size]handle // by a hash of the handle
		isOdd  [size]bool
		places [bucketMax]uint16
	)
	for i, h := range b.handles {
		at := h * 0x9e3779b1 / (1 << 32 / size)
		for table[at] != h && table[at] != 0 {
			at = (at + 1) % size
		}
		table[at], isOdd[at], places[i] = h, !isOdd[at], uint16(at)
	}
	for _, at := range places[:len(b.handles)] {
		if isOdd[at] {
			dst, isOdd[at] = append(dst, table[at]), false
		}
	}
	return dst
}

// memory returns the bytes that the buckets occupy, with lows of a usual length.
func (t *buckets) memory() int { return t.bytes + 80*cap(t.all) }
